/* credential_reload: reloads the passwords and the certificate when their files change, because the
 * cluster secret is rotated or a certificate is renewed. Requests and new TLS connections trigger
 * the check, at most once per second. */
#include "http/request_state.h"

#include "embed/node_thread.h"

#include <stdio.h>
#include <stdlib.h>

enum { CHECK_NS = 1000000000, CHAIN_MAX = 16 };

/* libmicrohttpd passes no argument to a certificate callback, so each server has its own. */
static struct admission *serving[ADMISSION_SERVERS];

/* Derives an HTTP password from each cluster secret, and stores them in `admission`: during a
 * rotation, clients may have the old or the new one. */
static int derive_passwords(struct admission *admission, const struct secrets *secrets, char *error,
                            size_t error_size)
{
    for (unsigned i = 0; i < secrets->count; i++) {
        char *password = secret_password(secrets->texts[i]);
        char *rights = secret_of_rights(secrets->texts[i]);
        if (password == NULL || rights == NULL) {
            free(password);
            free(rights);
            snprintf(error, error_size,
                     "--http: OpenSSL could not derive a password from the secret");
            return -ENOTSUP;
        }
        admission->rights[admission->password_count] = rights;
        admission->passwords[admission->password_count++] = password;
    }
    return 0;
}

static int read_all(struct admission *admission, char *error, size_t error_size)
{
    struct secrets secrets;
    bool secret = admission->secret_file != NULL;
    int status = secret ? secrets_read(admission->secret_file, &secrets, error, error_size) : 0;
    if (status == 0 && admission->certificate_file)
        status = credentials_read(admission->certificate_option, admission->certificate_file,
                                  &admission->credentials, error, error_size);
    else if (status == 0 && secret)
        status = credentials_derive(&secrets, admission->host, &admission->credentials, error,
                                    error_size);
    if (status == 0 && admission->credentials.address_error < 0) {
        char line[300];
        snprintf(
            line, sizeof line,
            "--http: cannot list this machine's addresses (getifaddrs: %s), so the certificate "
            "names only those of IPv4; allow AF_NETLINK sockets, or use --http-cert",
            strerror(-admission->credentials.address_error));
        node_log(admission->node, 1, line);
    }
    if (status == 0 && secret)
        status = derive_passwords(admission, &secrets, error, error_size);
    return status;
}

static void free_keys(struct admission *admission)
{
    credentials_free(&admission->credentials);
    for (unsigned i = 0; i < admission->password_count; i++) {
        free(admission->passwords[i]);
        free(admission->rights[i]);
    }
    admission->password_count = 0;
}

/* Returns true if the secret or the certificate file has changed. Checks both, so that the recorded
 * state of each is updated. */
static bool has_changed(struct admission *admission)
{
    bool secret =
        admission->secret_file && text_changed(admission->secret_file, &admission->secret_seen);
    bool certificate = admission->certificate_file &&
                       text_changed(admission->certificate_file, &admission->certificate_seen);
    return secret || certificate;
}

int admission_begin(struct admission *admission, struct toystore *node,
                    const struct admission_config *config, char *error, size_t error_size)
{
    admission->node = node;
    admission->server = config->server;
    admission->certificate_option = config->certificate_option;
    admission->secret_file = config->secret_file ? text_path(config->secret_file) : NULL;
    admission->certificate_file =
        config->certificate_file ? text_path(config->certificate_file) : NULL;
    has_changed(admission);
    serving[config->server] = admission;
    return read_all(admission, error, error_size);
}

void admission_reload(struct admission *admission)
{
    uint64_t now_ns = toystore_now_ns();
    char error[500], line[600];
    if (now_ns - admission->looked_ns < CHECK_NS)
        return;
    admission->looked_ns = now_ns;
    if (!has_changed(admission))
        return;
    struct admission next = *admission;
    next.credentials = (struct credentials){0};
    next.password_count = 0;
    if (read_all(&next, error, sizeof error) < 0) {
        snprintf(line, sizeof line, "%s; %s", error,
                 admission->server == ADMISSION_S3
                     ? "S3 keeps its previous certificate"
                     : "HTTP keeps its previous passwords and certificate");
        node_log(admission->node, 1, line);
        free_keys(&next);
        return;
    }
    free_keys(admission);
    *admission = next;
}

void admission_free(struct admission *admission)
{
    free_keys(admission);
    free(admission->secret_file);
    free(admission->certificate_file);
}

static gnutls_datum_t datum_of(char *text)
{
    return (gnutls_datum_t){.data = (unsigned char *)text, .size = (unsigned)strlen(text)};
}

static bool client_verifies_ed25519(gnutls_session_t session)
{
    gnutls_sign_algorithm_t algorithm;
    for (size_t i = 0; gnutls_sign_algorithm_get_requested(session, i, &algorithm) == 0; i++)
        if (algorithm == GNUTLS_SIGN_EDDSA_ED25519)
            return true;
    return false;
}

/* Supplies GnuTLS with the certificate chain and private key for a new connection, after reloading
 * changed files. Prefers the member certificate if the client can verify Ed25519. Returns 0, or -1
 * on failure. GnuTLS frees the returned chain and key when the connection ends. */
static int supply_certificate(struct admission *admission, gnutls_session_t session,
                              gnutls_pcert_st **ret_chain, unsigned *ret_count,
                              gnutls_privkey_t *ret_key, unsigned *flags)
{
    admission_reload(admission);
    const struct credentials *credentials = &admission->credentials;
    /* Every ca.crt has the members' authority; only a browser needs the other one. */
    bool member = credentials->member_certificate && client_verifies_ed25519(session);
    gnutls_datum_t certificate =
        datum_of(member ? credentials->member_certificate : credentials->certificate);
    gnutls_datum_t key = datum_of(member ? credentials->member_key : credentials->key);
    gnutls_pcert_st *chain = gnutls_malloc(CHAIN_MAX * sizeof *chain);
    unsigned count = CHAIN_MAX;
    gnutls_privkey_t private = NULL;
    bool listed = chain && gnutls_pcert_list_import_x509_raw(chain, &count, &certificate,
                                                             GNUTLS_X509_FMT_PEM, 0) >= 0;
    if (listed && gnutls_privkey_init(&private) >= 0 &&
        gnutls_privkey_import_x509_raw(private, &key, GNUTLS_X509_FMT_PEM, NULL, 0) >= 0) {
        *ret_chain = chain;
        *ret_count = count;
        *ret_key = private;
        *flags = GNUTLS_CERT_RETR_DEINIT_ALL;
        return 0;
    }
    for (unsigned i = 0; listed && i < count; i++)
        gnutls_pcert_deinit(&chain[i]);
    if (private)
        gnutls_privkey_deinit(private);
    gnutls_free(chain);
    return -1;
}

static int http_on_handshake(gnutls_session_t session, const struct gnutls_cert_retr_st *info,
                             gnutls_pcert_st **ret_chain, unsigned *ret_count,
                             gnutls_ocsp_data_st **ocsp, unsigned *ocsp_count,
                             gnutls_privkey_t *ret_key, unsigned *flags)
{
    (void)info;
    (void)ocsp;
    *ocsp_count = 0;
    return supply_certificate(serving[ADMISSION_HTTP], session, ret_chain, ret_count, ret_key,
                              flags);
}

static int s3_on_handshake(gnutls_session_t session, const struct gnutls_cert_retr_st *info,
                           gnutls_pcert_st **ret_chain, unsigned *ret_count,
                           gnutls_ocsp_data_st **ocsp, unsigned *ocsp_count,
                           gnutls_privkey_t *ret_key, unsigned *flags)
{
    (void)info;
    (void)ocsp;
    *ocsp_count = 0;
    return supply_certificate(serving[ADMISSION_S3], session, ret_chain, ret_count, ret_key, flags);
}

gnutls_certificate_retrieve_function3 *admission_certificate(const struct admission *admission)
{
    if (admission->credentials.certificate == NULL)
        return NULL;
    return admission->server == ADMISSION_S3 ? s3_on_handshake : http_on_handshake;
}
