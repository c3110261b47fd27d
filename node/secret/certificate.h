/* certificate: the cluster's authorities, whose keys follow from the secret, and the certificates
 * that they give: to members, which each process makes for itself at its start; to clients, which
 * have no secret, and are never members; and to clients with a right (rules/right.h), whom an older
 * node would take for one of the others if they had the same authority. None of them ends: validity
 * does not hang on clocks. */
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
/* The authority for HTTPS servers. Browsers cannot verify the Ed25519 signatures of the others, so
 * its key is of P-256. No node accepts a certificate from it. */
bool browser_authority_new(const char *secret, struct authority *ret);
void authority_free(struct authority *authority);

/* A new key, and its certificate; of a member it names the address that it is reached at, of a
 * client with a right that one. */
struct own_certificate {
    EVP_PKEY *key;
    X509 *certificate;
};

bool own_certificate_new(const struct authority *authority, enum authority_kind kind,
                         const char *host_or_right, struct own_certificate *ret);
/* A certificate for an HTTPS server, with a P-256 key. `names` is like "DNS:name,IP:address". */
bool browser_certificate_new(const struct authority *authority, const char *names,
                             struct own_certificate *ret);
void own_certificate_free(struct own_certificate *own);

/* Writes ca.crt, which lets a client verify nodes and HTTPS servers under each of the secrets. The
 * authority for browsers comes first, because they import only one certificate from a file. */
bool authorities_write(FILE *file, const struct secrets *secrets);

/* Who gave it? Of one that was found to be from one of them. */
enum authority_kind certificate_kind(const X509 *certificate);
/* The right that it was given for; a string to be freed. */
char *certificate_right(const X509 *certificate);

#endif
