/* credential_access_scope: the access scope of a client that has no cluster secret, but a password
 * or certificate that is read-only or limited to one directory. The credential is issued for a name
 * that encodes the whole scope: r/photos may read below photos, w/photos may also write there, and
 * r/ may read everything. */
#ifndef TOYSTORE_RULES_CREDENTIAL_ACCESS_SCOPE_H
#define TOYSTORE_RULES_CREDENTIAL_ACCESS_SCOPE_H

#include "base/buf.h"

/* The user name of the HTTP password that reads only metrics and health. It is no scope's name, so
 * it gives access to no file. */
#define ACCESS_METRICS_NAME "metrics"

enum { ACCESS_SCOPE_KEY_MAX = 1000, ACCESS_SCOPE_NAME_MAX = 2 + 3 * ACCESS_SCOPE_KEY_MAX };

struct access_scope {
    bool writes;
    uint16_t size; /* length of `below` in bytes; 0 if the scope is the whole tree */
    uint8_t below[ACCESS_SCOPE_KEY_MAX]; /* key of the directory to which access is limited */
};

/* Appends the name of a credential's scope, such as "r/photos", to `ret`. '%', ':' (which ends a
 * user name in HTTP) and bytes other than visible ASCII are written as %XX. Returns false for an
 * invalid scope; write access to the whole tree requires the secret. */
bool access_scope_format(bool writes, struct slice below, struct buf *ret);
/* Parses a scope name. Returns false if it is invalid. */
bool access_scope_parse(struct slice name, struct access_scope *ret);
/* Returns true if the scope permits reading `key` or, with `writes`, changing it. The scope's
 * directory itself can only be read. */
bool access_scope_allows(const struct access_scope *right, bool writes, struct slice key);

#endif
