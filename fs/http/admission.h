/* admission: the passwords and the certificate of a server, and their renewal. */
#ifndef TOYSTORE_FS_HTTP_ADMISSION_H
#define TOYSTORE_FS_HTTP_ADMISSION_H

#include <gnutls/abstract.h>
#include <openssl/x509.h>

#include "base/text.h"
#include "http/http.h"
#include "secret/secrets.h"

/* ---- credentials.c: the certificate and key for HTTPS ---- */
struct credentials {
    char *certificate, *key; /* PEM; NULL for plain HTTP */
    /* From the members' Ed25519 authority, for clients whose ca.crt has only that. May be NULL. */
    char *member_certificate, *member_key;
    int address_error; /* of getifaddrs(): the certificate lacks some addresses */
    X509 *names;       /* the certificate of --http-cert, whose host names are accepted */
};
/* Reads the certificate and key for HTTPS from `file`, the value of `option`. Returns 0, or a
 * negative errno with a message that names the option. */
int credentials_read(const char *option, const char *file, struct credentials *ret, char *error,
                     size_t error_size);
/* Derives the certificate and key for HTTPS from the cluster's `secrets`, for `host`, where the
 * server listens. For a loopback host, sets none (plain HTTP). Returns like credentials_read(). */
int credentials_derive(const struct secrets *secrets, const char *host, struct credentials *ret,
                       char *error, size_t error_size);
bool credentials_match_host(const struct credentials *credentials, const char *host);
void credentials_free(struct credentials *credentials);

/* A process runs at most one server of each kind. */
enum admission_server { ADMISSION_HTTP, ADMISSION_S3, ADMISSION_SERVERS };

struct admission_config {
    enum admission_server server;
    const char *secret_file, *certificate_file; /* NULL: none */
    const char *certificate_option;             /* a literal, for messages: "--http-cert" */
};

struct admission {
    enum admission_server server;
    const char *certificate_option;
    char *passwords[SECRETS_MAX]; /* one for each secret */
    char *rights[SECRETS_MAX];    /* from secret_of_rights() */
    unsigned password_count;      /* 0: no password is required */
    char host[300];               /* the configured listening address */
    struct credentials credentials;
    struct toystore *node;                /* for logging invalid files */
    char *secret_file, *certificate_file; /* the source files; NULL: none */
    struct text_stamp secret_seen, certificate_seen;
    uint64_t looked_ns;
};
/* ---- renewal.c ---- */
/* Reads the secret and certificate files; admission->host must be set. Returns 0, or a negative
 * errno with a message that names the option. */
int admission_begin(struct admission *admission, struct toystore *node,
                    const struct admission_config *config, char *error, size_t error_size);
/* Reloads the secret and certificate files if they have changed. An invalid file changes nothing,
 * and is logged. */
void admission_reload(struct admission *admission);
void admission_free(struct admission *admission);
/* Returns the callback that supplies this server's certificate during a TLS handshake, or NULL if
 * the server has none and speaks plain HTTP. */
gnutls_certificate_retrieve_function3 *admission_certificate(const struct admission *admission);

#endif
