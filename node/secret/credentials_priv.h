/* credentials_priv: the definition of struct guard, private to this module. */
#ifndef TOYSTORE_SECRET_CREDENTIALS_PRIV_H
#define TOYSTORE_SECRET_CREDENTIALS_PRIV_H

#include <openssl/ssl.h>

#include "secret/credentials.h"

enum { SEAL_SALT_SIZE = 16, SEAL_KEY_SIZE = 16 };

struct guard {
    struct secrets secrets;
    struct secret_ids ids;
    SSL_CTX *accepts, *calls;
    uint8_t salt[SEAL_SALT_SIZE]; /* random, so that no two processes encrypt with the same key */
    uint8_t key[SEAL_KEY_SIZE];
    uint64_t sealed; /* datagrams encrypted so far */
};

bool seal_init(struct guard *guard);

#endif
