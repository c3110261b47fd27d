/* The passwords and the TLS certificate of an HTTP or S3 server, reloaded when their files
 * change. */
#ifndef TOYSTORE_FS_HTTP_ACCESS_CONTROL_H
#define TOYSTORE_FS_HTTP_ACCESS_CONTROL_H

#include <gnutls/abstract.h>
#include <openssl/x509.h>

#include "base/text_file.h"
#include "http/http.h"
#include "secret/secrets.h"

/* ---- tls_certificate.c: the certificate and key for HTTPS ---- */
struct credentials {
    char *certificate, *key; /* TLS certificate and private key as PEM; NULL for plain HTTP */
    /* A second certificate and key, issued by the cluster members' Ed25519 authority, for clients
     * whose ca.crt has only that authority. NULL if there is none. */
    char *member_certificate, *member_key;
    /* Negative errno if getifaddrs() failed, so that the certificate lacks some of this host's
     * addresses; else 0. */
    int address_error;
    /* The parsed --http-cert certificate, whose host names requests may use; NULL without that
     * option. */
    X509 *names;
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
    /* Paths of the cluster secret and of the TLS certificate; NULL: no such file. */
    const char *secret_file, *certificate_file;
    /* Name of the certificate's option, for messages: a literal such as "--http-cert". */
    const char *certificate_option;
};

struct admission {
    enum admission_server server;
    const char *certificate_option;
    char *passwords[SECRETS_MAX]; /* the password derived from each cluster secret */
    /* For each cluster secret, the key from which the passwords with restricted access are derived
     * (secret_of_rights()). */
    char *rights[SECRETS_MAX];
    unsigned password_count; /* entries in `passwords` and `rights`; 0: no password is required */
    char host[300];          /* the configured listening address */
    struct credentials credentials;
    struct toystore *node; /* the node whose log gets warnings about invalid files */
    /* Paths from which the secret and the certificate are reloaded; NULL: no such file. */
    char *secret_file, *certificate_file;
    struct text_stamp secret_seen, certificate_seen;
    uint64_t looked_ns;
};
/* ---- credential_reload.c ---- */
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
