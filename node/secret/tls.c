/* tls: TLS over memory buffers. The caller does all socket I/O. */
#include "secret/certificate.h"
#include "secret/credentials_priv.h"

#include <openssl/err.h>
#include <stdlib.h>

/* A key is replaced after this many bytes, long before the cipher's limit. */
static const uint64_t KEY_BYTES_MAX = 256 << 20;

struct tls {
    SSL *ssl;
    uint64_t sealed; /* bytes encrypted with the current key */
    struct slice in; /* received bytes that OpenSSL has not read yet */
    struct buf *out; /* receives OpenSSL's output */
    bool ready;
};

static int pipe_read(BIO *bio, char *data, int size)
{
    struct tls *tls = BIO_get_data(bio);
    size_t taken = min_size(tls->in.size, (size_t)size);
    BIO_clear_retry_flags(bio);
    if (taken == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(data, tls->in.data, taken);
    tls->in = slice_of(tls->in.data + taken, tls->in.size - taken);
    return (int)taken;
}

static int pipe_write(BIO *bio, const char *data, int size)
{
    const struct tls *tls = BIO_get_data(bio);
    buf_append(tls->out, data, (size_t)size);
    return size;
}

static long pipe_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static int pipe_create(BIO *bio)
{
    BIO_set_init(bio, 1);
    return 1;
}

static BIO_METHOD *pipe_method;

static void pipe_make(void)
{
    BIO_METHOD *method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "toystore");
    if (method == NULL)
        return;
    BIO_meth_set_read(method, pipe_read);
    BIO_meth_set_write(method, pipe_write);
    BIO_meth_set_ctrl(method, pipe_control);
    BIO_meth_set_create(method, pipe_create);
    pipe_method = method;
}

/* Returns the BIO method that connects OpenSSL to a connection's memory buffers, and creates it on
 * first use. It is global because connections may outlive their guard. */
static const BIO_METHOD *pipe_get(void)
{
    static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
    return CRYPTO_THREAD_run_once(&once, pipe_make) == 1 ? pipe_method : NULL;
}

struct tls *tls_new(const struct guard *guard, bool accepts)
{
    struct tls *tls = base_alloc(sizeof *tls);
    tls->ssl = SSL_new(accepts ? guard->accepts : guard->calls);
    BIO *bio = pipe_get() ? BIO_new(pipe_get()) : NULL;
    if (tls->ssl == NULL || bio == NULL) {
        BIO_free(bio);
        tls_free(tls);
        return NULL;
    }
    BIO_set_data(bio, tls);
    SSL_set_bio(tls->ssl, bio, bio);
    if (accepts)
        SSL_set_accept_state(tls->ssl);
    else
        SSL_set_connect_state(tls->ssl);
    return tls;
}

void tls_free(struct tls *tls)
{
    if (tls == NULL)
        return;
    SSL_free(tls->ssl);
    free(tls);
}

/* Translates the `result` of a failed OpenSSL read or handshake: 0 if OpenSSL needs more input, and
 * -EBADMSG for any other error. */
static ssize_t read_error(const struct tls *tls, int result)
{
    int error = SSL_get_error(tls->ssl, result);
    return error == SSL_ERROR_WANT_READ ? 0 : -EBADMSG;
}

bool tls_has_pending(const struct tls *tls)
{
    return tls->in.size > 0 || SSL_has_pending(tls->ssl) == 1;
}

ssize_t tls_read(struct tls *tls, struct slice *bytes, uint8_t *plain, size_t room,
                 struct buf *answer)
{
    ssize_t got = 0;
    tls->in = *bytes;
    tls->out = answer;
    ERR_clear_error();
    if (!tls->ready) {
        int result = SSL_do_handshake(tls->ssl);
        tls->ready = result == 1;
        got = tls->ready ? 0 : read_error(tls, result);
    }
    while (tls->ready && (size_t)got < room && tls_has_pending(tls)) {
        int result = SSL_read(tls->ssl, plain + got, (int)(room - (size_t)got));
        if (result <= 0) {
            got = got > 0 ? got : read_error(tls, result);
            break;
        }
        got += result;
    }
    *bytes = tls->in;
    return got;
}

bool tls_write(struct tls *tls, struct slice plain, struct buf *bytes)
{
    tls->out = bytes;
    ERR_clear_error();
    if ((tls->sealed += plain.size) > KEY_BYTES_MAX) { /* also updates the peer's key */
        tls->sealed = 0;
        SSL_key_update(tls->ssl, SSL_KEY_UPDATE_REQUESTED);
    }
    while (plain.size > 0) {
        int part = (int)min_size(plain.size, 1 << 30);
        if (SSL_write(tls->ssl, plain.data, part) != part)
            return false;
        plain = slice_of(plain.data + part, plain.size - (size_t)part);
    }
    return true;
}

bool tls_ready(const struct tls *tls)
{
    return tls->ready;
}

bool tls_is_trusted(const struct tls *tls, const struct guard *guard)
{
    X509 *certificate = SSL_get0_peer_certificate(tls->ssl);
    X509_STORE_CTX *verify = X509_STORE_CTX_new();
    bool good =
        tls->ready && certificate && verify &&
        X509_STORE_CTX_init(verify, SSL_CTX_get_cert_store(guard->accepts), certificate, NULL) == 1;
    if (good)
        X509_STORE_CTX_set_flags(verify, X509_V_FLAG_NO_CHECK_TIME);
    good = good && X509_verify_cert(verify) == 1;
    X509_STORE_CTX_free(verify);
    return good;
}

bool tls_is_client(const struct tls *tls)
{
    const X509 *certificate = SSL_get0_peer_certificate(tls->ssl);
    return certificate == NULL || certificate_kind(certificate) != AUTHORITY_MEMBERS;
}

char *tls_peer_scope(const struct tls *tls)
{
    const X509 *certificate = SSL_get0_peer_certificate(tls->ssl);
    bool limited = certificate && certificate_kind(certificate) == AUTHORITY_RIGHTS;
    return limited ? certificate_scope(certificate) : NULL;
}
