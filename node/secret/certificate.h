/* certificate: the cluster's certificate authorities, whose keys are derived from the secret, and
 * the certificates that they issue. Each process issues its own member certificate at startup.
 * Client certificates are for callers that have no secret and are never members. Clients with a
 * limited scope (rules/credential_access_scope.h) have a separate authority, because an older node
 * would otherwise give them full access. No certificate expires, so validity does not depend on
 * clocks.
 */
#ifndef TOYSTORE_SECRET_CERTIFICATE_H
#define TOYSTORE_SECRET_CERTIFICATE_H

#include <openssl/x509.h>

#include "secret/secrets.h"

enum authority_kind { AUTHORITY_MEMBERS, AUTHORITY_CLIENTS, AUTHORITY_RIGHTS, AUTHORITY_COUNT };

struct authority {
    EVP_PKEY *key;
    X509 *certificate;
};

bool authority_new(const char *secret, enum authority_kind kind, struct authority *ret);
/* Derives the certificate authority for HTTPS servers from the secret. Its key is P-256, because
 * browsers cannot verify the Ed25519 signatures of the other authorities. No node accepts a
 * certificate from it. */
bool browser_authority_new(const char *secret, struct authority *ret);
void authority_free(struct authority *authority);

/* A new key and its certificate. A member's certificate names its address, and a limited client's
 * names its scope. */
struct own_certificate {
    EVP_PKEY *key;
    X509 *certificate;
};

bool own_certificate_new(const struct authority *authority, enum authority_kind kind,
                         const char *host_or_right, struct own_certificate *ret);
/* Generates a P-256 key for an HTTPS server, and a certificate for it signed by `authority`.
 * `names` is like "DNS:name,IP:address". */
bool browser_certificate_new(const struct authority *authority, const char *names,
                             struct own_certificate *ret);
void own_certificate_free(struct own_certificate *own);

/* Writes ca.crt, which lets a client verify nodes and HTTPS servers under each of the secrets. The
 * authority for browsers comes first, because they import only one certificate from a file. */
bool authorities_write(FILE *file, const struct secrets *secrets);

/* Returns the authority that issued a certificate. The certificate must already be verified. */
enum authority_kind certificate_kind(const X509 *certificate);
/* Returns the name of the access scope to which a client certificate is limited, or "". The caller
 * frees the string. */
char *certificate_scope(const X509 *certificate);

#endif
