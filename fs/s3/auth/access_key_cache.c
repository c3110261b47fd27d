/* Reads and caches the S3 server's copy of the access keys; see access_key_cache.h. */
#include "s3/auth/access_key_cache.h"

#include "fs/core/store/keys.h"

/* Together with the age that a request accepts, this bounds the time until a revocation takes
 * effect. */
enum { READ_DEADLINE_MS = 3000 };

void s3_keyring_init(struct s3_keyring *keyring, const struct store_face *face)
{
    *keyring = (struct s3_keyring){.face = face};
    list_init(&keyring->waiters);
}

void s3_keyring_free(struct s3_keyring *keyring)
{
    s3_access_keys_free(&keyring->keys);
}

bool s3_keyring_is_since(const struct s3_keyring *keyring, uint64_t since_ns)
{
    return keyring->read_ns != 0 && keyring->read_ns >= since_ns;
}

/* Updates the cached access keys from the result of reading their record, unless the version is
 * unchanged. Returns NULL on success, or the reason why the result cannot be used. */
static const char *take_result(struct s3_keyring *keyring, const struct toystore_result *result)
{
    static const struct toystore_version none;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        return toystore_status_meaning(result->status);
    if (result->sloppy)
        return "too few replicas answered";
    const struct toystore_version *record =
        result->status == TOYSTORE_OK && result->version_count > 0 ? &result->versions[0] : &none;
    if (keyring->read_ns != 0 && op_equal(&record->op, &keyring->version))
        return NULL;
    s3_access_keys_free(&keyring->keys);
    keyring->version = record->op;
    keyring->read_ns = 0;
    return s3_access_keys_decode(slice_from(record->value), &keyring->keys)
               ? NULL
               : "a newer toystore wrote them, so this node must be upgraded";
}

static void answer_waiters(struct s3_keyring *keyring, uint64_t until_ns, const char *problem)
{
    struct list due, *link;
    list_init(&due);
    LIST_EACH(each, &keyring->waiters)
    {
        if (container_of(each, struct s3_keyring_waiter, link)->since_ns > until_ns)
            continue;
        list_remove(each);
        list_push_back(&due, each);
    }
    while ((link = list_pop_front(&due)) != NULL) {
        struct s3_keyring_waiter *waiter = container_of(link, struct s3_keyring_waiter, link);
        waiter->done(waiter, problem);
    }
}

static int start_read(struct s3_keyring *keyring);

static void keyring_on_read(void *arg, const struct toystore_result *result)
{
    struct s3_keyring *keyring = arg;
    uint64_t started_ns = keyring->reading_ns;
    const char *problem = take_result(keyring, result);
    if (problem == NULL)
        keyring->read_ns = started_ns;
    keyring->reading_ns = 0;
    answer_waiters(keyring, started_ns, problem);
    int error = list_empty(&keyring->waiters) ? 0 : start_read(keyring);
    if (error < 0)
        answer_waiters(keyring, UINT64_MAX, strerror(-error));
}

static int start_read(struct s3_keyring *keyring)
{
    const struct store_face *face = keyring->face;
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = bytes_of(slice_str(S3_ACCESS_KEYS_RECORD)),
                                   .strict = 1,
                                   .deadline_ms = READ_DEADLINE_MS};
    if (keyring->reading_ns != 0)
        return 0;
    uint64_t now_ns = face->now_ns(face->arg);
    int error = face->submit(face->arg, &get, keyring_on_read, keyring);
    if (error == 0)
        keyring->reading_ns = now_ns;
    return error;
}

int s3_keyring_wait(struct s3_keyring *keyring, struct s3_keyring_waiter *waiter)
{
    int error = start_read(keyring);
    if (error == 0)
        list_push_back(&keyring->waiters, &waiter->link);
    return error;
}
