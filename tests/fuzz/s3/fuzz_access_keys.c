/* The record of access keys. Whatever decodes is valid, and survives encoding. */
#include "fuzz.h"

#include "s3/auth/access_keys.h"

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
                                    {"backup", "old@host", "another/+=", "photos/2026", true, 0}};
    s3_access_keys_encode(&(struct s3_access_keys){items, prng_below(prng, 3), NULL}, out);
}
