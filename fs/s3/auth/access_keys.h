/* access_keys: the S3 access keys of a cluster. All of them are in one internal record, which only
 * members and holders of the cluster secret can read, and which is changed by a conditional put.
 * A storage node needs no support for it, so it works with members of every version. */
#ifndef TOYSTORE_FS_S3_AUTH_ACCESS_KEYS_H
#define TOYSTORE_FS_S3_AUTH_ACCESS_KEYS_H

#include "base/buf.h"

#define S3_ACCESS_KEYS_RECORD ".toystore/config/access-keys"

/* Most access keys in a cluster. The size limits of their texts keep this many within one stored
 * value. */
enum { S3_ACCESS_KEYS_MAX = 700 };

struct s3_access_key {
    const char *name;
    const char *id; /* the access key ID, which clients set as AWS_ACCESS_KEY_ID */
    const char *secret;
    /* The directory to which the key is limited, or its encoded permissions; s3_grant_decode()
     * reads it together with `read_only`. */
    const char *below;
    bool read_only;
    int64_t created_s; /* creation time, in seconds since the epoch */
};

/* The zero value has no keys. Decoded keys borrow their texts from `text`. */
struct s3_access_keys {
    /* The access keys; after decoding, the array has space for one more. */
    struct s3_access_key *items;
    size_t count;
    char *text;
};

/* Validates the key's name, ID, secret and directory. Returns NULL if the key can be stored, and
 * otherwise a message with the rule that it breaks. */
const char *s3_access_key_check(const struct s3_access_key *key);
/* Decodes the value of the stored record into a list of access keys. An empty value has no keys.
 * Returns false if the value is malformed or in a newer format; *ret then has no keys. The caller
 * frees *ret in both cases. */
bool s3_access_keys_decode(struct slice value, struct s3_access_keys *ret);
void s3_access_keys_encode(const struct s3_access_keys *keys, struct buf *out);
const struct s3_access_key *s3_access_keys_find(const struct s3_access_keys *keys, const char *id);
void s3_access_keys_free(struct s3_access_keys *keys);

#endif
