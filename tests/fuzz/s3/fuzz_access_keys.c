/* The record of access keys. Whatever decodes is valid, and survives encoding. */
#include "fuzz.h"

#include "s3/auth/access_keys.h"
#include "s3/auth/key_permissions.h"

#include <stdlib.h>

/* A grant that can be encoded decodes to itself. If the record says anything else than the grant,
 * an older node finds a read-only key outside all buckets. */
static void check_grant(const struct s3_access_key *key)
{
    struct s3_grant grant, again;
    struct buf encoded = {0};
    bool read_only;
    s3_grant_decode(key->below, key->read_only, &grant);
    if (s3_grant_encode(&grant, &encoded, &read_only) == NULL) {
        char *below = base_string(buf_slice(&encoded));
        s3_grant_decode(below, read_only, &again);
        assert(memcmp(&grant, &again, sizeof grant) == 0);
        bool plain = strcmp(below, grant.below.text) == 0 && read_only == grant.read_only &&
                     !grant.append_only;
        assert(plain || (read_only && below[0] == '.'));
        free(below);
    }
    buf_free(&encoded);
}

void fuzz_one(struct slice bytes)
{
    struct s3_access_keys keys, again;
    struct buf encoded = {0};
    bool valid = s3_access_keys_decode(bytes, &keys);
    assert(valid || keys.count == 0);
    s3_access_keys_encode(&keys, &encoded);
    valid = s3_access_keys_decode(buf_slice(&encoded), &again);
    assert(valid && again.count == keys.count);
    for (size_t i = 0; i < keys.count; i++) {
        assert(s3_access_key_check(&keys.items[i]) == NULL);
        check_grant(&keys.items[i]);
        assert(strcmp(keys.items[i].secret, again.items[i].secret) == 0);
        assert(strcmp(keys.items[i].below, again.items[i].below) == 0);
        assert(keys.items[i].read_only == again.items[i].read_only);
    }
    s3_access_keys_free(&keys);
    s3_access_keys_free(&again);
    buf_free(&encoded);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct s3_access_key items[] = {{"admin", "TSADMIN", "a-secret-key", "", false, 1798294812},
                                    {"backup", "old@host", "another/+=", "photos/2026", true, 0},
                                    {"agent", "TSAGENT", "a-third-key",
                                     ".upgrade-toystore/wa/b1/a/b2/b/c/e2/a/locks", true, 1}};
    s3_access_keys_encode(&(struct s3_access_keys){items, prng_below(prng, 4), NULL}, out);
}
