/* credentials: creates a process's credentials for TLS and for datagrams; see credentials.h. */
#include "secret/credentials_priv.h"

#include "base/byte_order.h"
#include "secret/certificate.h"

#include <stdio.h>
#include <stdlib.h>

static bool trust(SSL_CTX *context, const struct authority *authority)
{
    return X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority->certificate) == 1;
}

/* Adds the certificate authorities of every secret to the guard's trust stores: those of members
 * and clients for incoming connections, but only those of members for outgoing ones. */
static bool trust_all(struct guard *guard)
{
    bool good = true;
    for (unsigned i = 0; good && i < guard->secrets.count; i++) {
        const char *secret = guard->secrets.texts[i];
        for (unsigned kind = 0; good && kind < AUTHORITY_COUNT; kind++) {
            struct authority authority;
            good = authority_new(secret, (enum authority_kind)kind, &authority) &&
                   trust(guard->accepts, &authority) &&
                   (kind != AUTHORITY_MEMBERS || trust(guard->calls, &authority));
            authority_free(&authority);
        }
    }
    return good;
}

static bool use_own_certificate(struct guard *guard, const char *host)
{
    struct authority members;
    struct own_certificate own = {0};
    bool good = authority_new(guard->secrets.texts[0], AUTHORITY_MEMBERS, &members) &&
                own_certificate_new(&members, AUTHORITY_MEMBERS, host, &own);
    SSL_CTX *both[] = {guard->accepts, guard->calls};
    for (size_t i = 0; good && i < ARRAY_COUNT(both); i++)
        good = SSL_CTX_use_certificate(both[i], own.certificate) == 1 &&
               SSL_CTX_use_PrivateKey(both[i], own.key) == 1;
    authority_free(&members);
    own_certificate_free(&own);
    return good;
}

/* Creates a TLS 1.3 context without session resumption or checks of validity periods. */
static SSL_CTX *context_new(const SSL_METHOD *method)
{
    SSL_CTX *context = SSL_CTX_new(method);
    if (context == NULL)
        return NULL;
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:"
                                      "TLS_CHACHA20_POLY1305_SHA256");
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_verify_depth(context, 1);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_TICKET);
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_NO_CHECK_TIME);
    return context;
}

static bool derive_ids(struct guard *guard)
{
    static_assert((int)SECRET_IDS_MAX == (int)SECRETS_MAX, "an id for each secret");
    const struct secrets *secrets = &guard->secrets;
    guard->ids = (struct secret_ids){.count = secrets->count, .open = secrets->open};
    for (unsigned i = 0; i < secrets->count; i++) {
        uint8_t bytes[sizeof(uint32_t)];
        if (!secret_derive(secrets->texts[i], "secret id", slice_str(""), bytes, sizeof bytes))
            return false;
        guard->ids.ids[i] = (uint32_t)load_be(bytes, sizeof bytes);
    }
    return true;
}

struct guard *guard_new(const struct secrets *secrets, const char *host, char *error,
                        size_t error_size)
{
    struct guard *guard = base_alloc(sizeof *guard);
    guard->secrets = *secrets;
    guard->accepts = context_new(TLS_server_method());
    guard->calls = context_new(TLS_client_method());
    if (guard->accepts && guard->calls && trust_all(guard) && use_own_certificate(guard, host) &&
        seal_init(guard) && derive_ids(guard))
        return guard;
    snprintf(error, error_size,
             "cannot create a certificate: OpenSSL lacks Ed25519, HKDF or AES-GCM");
    guard_free(guard);
    return NULL;
}

void guard_free(struct guard *guard)
{
    if (guard == NULL)
        return;
    SSL_CTX_free(guard->accepts);
    SSL_CTX_free(guard->calls);
    OPENSSL_cleanse(guard, sizeof *guard);
    free(guard);
}

bool guard_is_open(const struct guard *guard)
{
    return guard->secrets.open;
}

const struct secret_ids *guard_secret_ids(const struct guard *guard)
{
    return &guard->ids;
}
