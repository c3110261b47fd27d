/* secrets: the cluster secret file, with one secret per line. The process uses the first and
 * accepts all of them, so a secret can be rotated without downtime. A line `open` also admits peers
 * without a secret, for the time in which a running cluster gets its first one. */
#ifndef TOYSTORE_SECRET_SECRETS_H
#define TOYSTORE_SECRET_SECRETS_H

#include "base/base.h"

#define SECRET_FILE "/etc/toystore/secret"

enum { SECRETS_MAX = 8, SECRET_SIZE_MIN = 32, SECRET_SIZE_MAX = 200 };

struct secrets {
    unsigned count;
    bool open;
    char texts[SECRETS_MAX][SECRET_SIZE_MAX + 1];
};

/* Reads and parses the secret file, after checking its permissions. Returns 0, or a negative errno
 * with a message that names the remedy. */
int secrets_read(const char *path, struct secrets *ret, char *error, size_t error_size);
/* Like secrets_read(), for the file's contents. Modifies `text`. */
int secrets_parse(char *text, struct secrets *ret, char *error, size_t error_size);
/* Generates a secret from the kernel's random source. Returns 0 or -EIO. */
int secret_new(char *ret, size_t size);

/* Derives the password for HTTP requests from the secret. Returns it, for the caller to free, or
 * NULL on failure. */
char *secret_password(const char *secret);
/* Derives from the cluster secret the secret for clients with limited access
 * (rules/credential_access_scope.h). Returns a string that the caller frees, or NULL on failure. */
char *secret_of_rights(const char *secret);
/* Derives from secret_of_rights() the password for the access scope `name`. Returns a string that
 * the caller frees, or NULL on failure. */
char *scope_password(const char *secret_of_rights, struct slice name);
/* Derives a key of `size` bytes for one purpose with HKDF. The key reveals nothing about other keys
 * or the secret. `salt` may be empty. */
bool secret_derive(const char *secret, const char *purpose, struct slice salt, uint8_t *ret,
                   size_t size);

#endif
