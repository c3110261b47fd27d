/* Finds the access key that signed a request, and keeps checking it during a long transfer. */
#include "s3/request_state.h"

#include "fs/core/store/fs_types.h"

enum { KEYS_AGE_MAX_NS = 1000000000, KEYS_RETRY_MS = 100 };

static uint64_t oldest_accepted_ns(void)
{
    return max_u64(toystore_now_ns(), KEYS_AGE_MAX_NS) - KEYS_AGE_MAX_NS;
}

/* Returns true if the request may be an upload from an HTML form: a POST with a streamed body. A
 * form's credentials are in its body, so the access keys must be loaded while the body is read. */
static bool may_be_form(const struct s3_request *request)
{
    return request->method == S3_POST && request->operation != S3_OPERATION_UNKNOWN &&
           s3_route_of(request->operation)->body == S3_BODY_STREAM;
}

static void wait_for_keys(struct s3_exchange *exchange, uint64_t since_ns,
                          void (*done)(struct s3_keyring_waiter *waiter, const char *problem))
{
    exchange->waiter = (struct s3_keyring_waiter){.since_ns = since_ns, .done = done};
    int error = s3_keyring_wait(&exchange->server->keyring, &exchange->waiter);
    if (error < 0)
        done(&exchange->waiter, strerror(-error));
}

/* Looks up the claim's access key, verifies the signature with it, and sets the request's identity.
 * Returns false after s3_refuse() if the key is unknown or the signature is wrong. */
static bool verify(struct s3_exchange *exchange, const struct s3_claim *claim,
                   struct s3_signer *ret_signer)
{
    struct s3_request *request = &exchange->request;
    const struct s3_access_key *key =
        s3_access_keys_find(&exchange->server->keyring.keys, claim->key_id);
    if (key == NULL)
        return s3_refuse(&exchange->head, S3_INVALID_ACCESS_KEY);
    if (!s3_signature_verify(&exchange->head, request, claim, key->secret, ret_signer))
        return false;
    exchange->key = (struct s3_access_key){.name = s3_string(request, slice_str(key->name)),
                                           .id = s3_string(request, slice_str(key->id)),
                                           .secret = s3_string(request, slice_str(key->secret)),
                                           .below = s3_string(request, slice_str(key->below)),
                                           .read_only = key->read_only};
    request->identity.name = exchange->key.name;
    s3_grant_decode(key->below, key->read_only, &request->identity.grant);
    return true;
}

/* ---- at the start of a request ---- */

static void identify_on_keys(struct s3_keyring_waiter *waiter, const char *problem)
{
    struct s3_exchange *exchange = container_of(waiter, struct s3_exchange, waiter);
    if (problem)
        s3_fail_with(&exchange->request, S3_SERVICE_UNAVAILABLE,
                     "Cannot read the access keys: %s; see toystore status.", problem);
    else if (exchange->claim.scheme != S3_UNSIGNED &&
             !verify(exchange, &exchange->claim, &exchange->signer))
        s3_fail_refused(exchange);
    else
        s3_admit_identified(exchange);
}

/* Authenticates the request, and then admits or fails it. A recently cached copy of the access keys
 * is enough to accept a request, but the keys are read again before one is refused, so a key works
 * on every node as soon as it has been added. */
void s3_identify(struct s3_exchange *exchange)
{
    struct s3_head *head = &exchange->head;
    if (!s3_claim_read(head, toystore_wall_ns() / 1000000000, &exchange->claim)) {
        s3_fail_refused(exchange);
        return;
    }
    bool is_signed = exchange->claim.scheme != S3_UNSIGNED;
    bool accepted = is_signed
                        ? s3_keyring_is_since(&exchange->server->keyring, oldest_accepted_ns()) &&
                              verify(exchange, &exchange->claim, &exchange->signer)
                        : !may_be_form(&exchange->request);
    if (accepted) {
        s3_admit_identified(exchange);
        return;
    }
    head->error = S3_OK;
    head->message = NULL;
    wait_for_keys(exchange, exchange->began_ns, identify_on_keys);
}

enum s3_error s3_authenticate_form(struct s3_request *request, const struct s3_field *fields,
                                   size_t count)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    struct s3_claim claim;
    struct s3_signer signer;
    if (s3_claim_read_form(&exchange->head, fields, count, &claim) && claim.scheme != S3_UNSIGNED)
        verify(exchange, &claim, &signer);
    return exchange->head.error;
}

/* ---- during a transfer ---- */

static void check_revocation(struct s3_exchange *exchange)
{
    const struct s3_access_key *then = &exchange->key;
    if (then->id == NULL)
        return;
    const struct s3_access_key *now =
        s3_access_keys_find(&exchange->server->keyring.keys, then->id);
    if (now == NULL || strcmp(now->secret, then->secret) != 0 ||
        strcmp(now->below, then->below) != 0 || now->read_only != then->read_only)
        exchange->revoked = S3_INVALID_ACCESS_KEY;
}

static void recheck_on_keys(struct s3_keyring_waiter *waiter, const char *problem);

static void recheck_on_timer(void *arg)
{
    struct s3_exchange *exchange = arg;
    exchange->keys_timer = 0;
    wait_for_keys(exchange, oldest_accepted_ns(), recheck_on_keys);
}

/* A transfer survives the restart of a node, as on a mount, so it pauses while the keys are
 * unknown.
 */
static void recheck_on_keys(struct s3_keyring_waiter *waiter, const char *problem)
{
    struct s3_exchange *exchange = container_of(waiter, struct s3_exchange, waiter);
    const struct store_face *face = s3_face(&exchange->request);
    uint64_t paused_ms = (toystore_now_ns() - exchange->paused_ns) / 1000000;
    if (problem && paused_ms < FS_TIMEOUT_MS && !exchange->gone) {
        exchange->keys_timer = face->after(face->arg, KEYS_RETRY_MS, recheck_on_timer, exchange);
        return;
    }
    if (problem)
        exchange->revoked = S3_SERVICE_UNAVAILABLE;
    else
        exchange->checked_ns = toystore_now_ns();
    s3_exchange_schedule(exchange);
}

bool s3_identity_is_current(struct s3_exchange *exchange)
{
    if (list_linked(&exchange->waiter.link) || exchange->keys_timer)
        return false;
    if (exchange->revoked || (exchange->key.id == NULL && !may_be_form(&exchange->request)))
        return true;
    /* A read that took longer than the accepted age must still let the transfer go on. */
    uint64_t oldest_ns = oldest_accepted_ns();
    if (exchange->checked_ns < oldest_ns &&
        !s3_keyring_is_since(&exchange->server->keyring, oldest_ns)) {
        exchange->paused_ns = toystore_now_ns();
        wait_for_keys(exchange, oldest_ns, recheck_on_keys);
        return false;
    }
    exchange->checked_ns = 0;
    check_revocation(exchange);
    return true;
}
