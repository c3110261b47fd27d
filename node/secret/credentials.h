/* credentials: a process's credentials for authentication and encryption: its own certificate, the
 * authorities that it trusts, and the keys for datagrams. */
#ifndef TOYSTORE_SECRET_CREDENTIALS_H
#define TOYSTORE_SECRET_CREDENTIALS_H

#include "base/buf.h"
#include "rules/secret_ids.h"
#include "secret/secrets.h"

struct guard;

/* Creates the credentials for a process that is reached at `host`. Returns NULL, with a message in
 * `error`, if OpenSSL lacks a required algorithm. */
struct guard *guard_new(const struct secrets *secrets, const char *host, char *error,
                        size_t error_size);
void guard_free(struct guard *guard);
/* Whether peers without a secret are also accepted, on incoming and on outgoing connections. */
bool guard_is_open(const struct guard *guard);
const struct secret_ids *guard_secret_ids(const struct guard *guard);

/* ---- tls.c: connections, TLS 1.3 with a certificate on both sides ---- */

struct tls;

/* Creates the TLS state of one connection, as the server if `accepts`, else as the client. Returns
 * NULL if memory runs out. */
struct tls *tls_new(const struct guard *guard, bool accepts);
void tls_free(struct tls *tls);
/* Consumes received data from *bytes and decrypts it into `plain`. Returns the number of plaintext
 * bytes, 0 if more input is needed, or -EBADMSG if authentication fails. Data that must be sent to
 * the peer at once is appended to `answer`. */
ssize_t tls_read(struct tls *tls, struct slice *bytes, uint8_t *plain, size_t room,
                 struct buf *answer);
/* Whether received data is left that did not fit into the buffer of tls_read(). */
bool tls_has_pending(const struct tls *tls);
/* Encrypts `plain` and appends the result to `bytes`. Returns false if the connection is broken. */
bool tls_write(struct tls *tls, struct slice plain, struct buf *bytes);
/* Whether the TLS handshake is complete. */
bool tls_ready(const struct tls *tls);
/* Whether the peer's certificate is also valid under the certificate authorities of `guard`. */
bool tls_is_trusted(const struct tls *tls, const struct guard *guard);
/* Whether the peer has a client certificate, and therefore no secret. */
bool tls_is_client(const struct tls *tls);
/* Returns the name of the peer's scope (rules/credential_access_scope.h), which the caller frees,
 * or NULL if its certificate is not limited. */
char *tls_peer_scope(const struct tls *tls);
/* Whether `bytes` looks like the start of a TLS handshake. */
static inline bool tls_is_handshake(struct slice bytes)
{
    return bytes.size > 0 && bytes.data[0] == 0x16;
}

/* ---- datagram_encryption.c: datagrams, AES-GCM ---- */

enum { SEAL_OVERHEAD = 41 };

/* Encrypts a datagram into `ret`, which needs SEAL_OVERHEAD more bytes than the datagram. Returns
 * the size, or 0 on failure. */
size_t seal(struct guard *guard, struct slice datagram, uint8_t *ret);
/* Decrypts a datagram into `ret`, which needs sealed.size bytes. Returns the size, or -EBADMSG if
 * no accepted secret authenticates it. */
ssize_t unseal(const struct guard *guard, struct slice sealed, uint8_t *ret);
bool is_sealed(struct slice datagram);

#endif
