/* embedding_api_requests: the request functions of the embedding API. toystore_submit() passes a
 * request from any thread to the node's thread. The simple calls also wait for the result. */
#include "embed/node_thread.h"

#include <stdlib.h>

struct new_op_call {
    struct driver *driver;
    struct op_id id;
};

static void new_op_on_node_thread(void *arg)
{
    struct new_op_call *call = arg;
    call->id = core_op_new(driver_core(call->driver));
}

/* Returns a new op id. The core allocates it on the node's thread, because all threads share the
 * session's one sequence. */
struct toystore_op toystore_op_new(struct toystore *node)
{
    struct new_op_call call = {.driver = node->driver};
    node_call_on_thread(node, new_op_on_node_thread, &call);
    return op_to_public(call.id);
}

/* A copy of a request that another thread has posted to the node's thread. */
struct posted {
    struct toystore *node;
    struct toystore_request request;
    toystore_done_fn *done;
    void *arg;
    struct arena arena;
};

static struct toystore_bytes copy_bytes(struct arena *arena, struct toystore_bytes bytes)
{
    struct slice copy = arena_copy(arena, slice_of(bytes.data, bytes.size));
    return (struct toystore_bytes){copy.data, copy.size};
}

static struct posted *posted_new(struct toystore *node, const struct toystore_request *request,
                                 toystore_done_fn *done, void *arg)
{
    struct posted *posted = base_alloc(sizeof *posted);
    *posted = (struct posted){.node = node, .request = *request, .done = done, .arg = arg};
    struct toystore_request *copy = &posted->request;
    copy->key = copy_bytes(&posted->arena, request->key);
    copy->value = copy_bytes(&posted->arena, request->value);
    copy->extra = copy_bytes(&posted->arena, request->extra);
    struct toystore_bytes match = {request->match, request->match_count * sizeof *request->match};
    copy->match = copy_bytes(&posted->arena, match).data;
    struct toystore_bytes *keys =
        arena_alloc(&posted->arena, request->key_count * sizeof(struct toystore_bytes));
    for (size_t i = 0; i < request->key_count; i++)
        keys[i] = copy_bytes(&posted->arena, request->keys[i]);
    copy->keys = keys;
    struct toystore_bytes ops = {request->key_ops, request->key_count * sizeof *request->key_ops};
    if (request->key_ops != NULL)
        copy->key_ops = copy_bytes(&posted->arena, ops).data;
    return posted;
}

static void posted_free(struct posted *posted)
{
    arena_free(&posted->arena);
    free(posted);
}

/* Translates an error of driver_submit() to a status, for callers that cannot be given an errno. */
static enum toystore_status status_of_error(int error)
{
    return error == -EINVAL  ? TOYSTORE_INVALID
           : error == -EBUSY ? TOYSTORE_BUSY
                             : TOYSTORE_STOPPING;
}

static void submit_on_node_thread(void *arg)
{
    struct posted *posted = arg;
    int error = driver_submit(posted->node->driver, &posted->request, posted->done, posted->arg);
    if (error != 0) {
        struct toystore_result result = {.status = status_of_error(error), .message = ""};
        posted->done(posted->arg, &result);
    }
    posted_free(posted);
}

int toystore_submit(struct toystore *node, const struct toystore_request *request,
                    toystore_done_fn *done, void *arg)
{
    if (node_on_own_thread(node))
        return driver_submit(node->driver, request, done, arg);
    struct posted *posted = posted_new(node, request, done, arg);
    int error = driver_post(node->driver, submit_on_node_thread, posted);
    if (error != 0)
        posted_free(posted);
    return error;
}

/* ---- the simple calls ---- */

struct simple {
    struct toystore *node;
    bool done;
    enum toystore_status status;
    char *value;
    size_t size;
};

static void simple_on_done(void *arg, const struct toystore_result *result)
{
    struct simple *simple = arg;
    simple->status = result->status;
    if (result->status == TOYSTORE_OK && result->version_count > 0) {
        const struct toystore_version *version = &result->versions[0];
        if (version->kind == TOYSTORE_DIRECTORY)
            simple->status = TOYSTORE_IS_DIRECTORY;
        else if (version->kind == TOYSTORE_REFERENCE)
            simple->status = TOYSTORE_TOO_LARGE;
        simple->value = base_string(slice_of(version->value.data, version->value.size));
        simple->size = version->value.size;
    }
    pthread_mutex_lock(&simple->node->mutex);
    simple->done = true;
    pthread_cond_broadcast(&simple->node->changed);
    pthread_mutex_unlock(&simple->node->mutex);
}

/* Submits the request and waits for the result. Fails on the node's thread, which would
 * deadlock. */
static enum toystore_status simple_call(struct toystore *node,
                                        const struct toystore_request *request, char **ret_value,
                                        size_t *ret_size)
{
    struct simple simple = {.node = node};
    if (node_on_own_thread(node))
        return TOYSTORE_INVALID;
    int error = toystore_submit(node, request, simple_on_done, &simple);
    if (error != 0)
        return status_of_error(error);
    pthread_mutex_lock(&node->mutex);
    while (!simple.done)
        pthread_cond_wait(&node->changed, &node->mutex);
    pthread_mutex_unlock(&node->mutex);
    if (ret_value != NULL && simple.status == TOYSTORE_OK) {
        *ret_value = simple.value;
        *ret_size = simple.size;
    } else {
        free(simple.value);
    }
    return simple.status;
}

static struct toystore_bytes key_bytes(const char *key)
{
    return (struct toystore_bytes){key, strlen(key)};
}

enum toystore_status toystore_put(struct toystore *node, const char *key, const void *value,
                                  size_t size)
{
    return simple_call(node,
                       &(struct toystore_request){.type = TOYSTORE_PUT,
                                                  .key = key_bytes(key),
                                                  .change = TOYSTORE_SET_VALUE,
                                                  .value = {value, size},
                                                  .simple = true},
                       NULL, NULL);
}

enum toystore_status toystore_get(struct toystore *node, const char *key, void **ret_value,
                                  size_t *ret_size)
{
    char *value = NULL;
    enum toystore_status status = simple_call(
        node,
        &(struct toystore_request){.type = TOYSTORE_GET, .key = key_bytes(key), .simple = true},
        &value, ret_size);
    if (status == TOYSTORE_OK)
        *ret_value = value;
    return status;
}

enum toystore_status toystore_put_string(struct toystore *node, const char *key, const char *text)
{
    return toystore_put(node, key, text, strlen(text));
}

char *toystore_get_string(struct toystore *node, const char *key, enum toystore_status *ret_status)
{
    void *value = NULL;
    size_t size = 0;
    enum toystore_status status = toystore_get(node, key, &value, &size);
    if (ret_status != NULL)
        *ret_status = status;
    return status == TOYSTORE_OK ? value : NULL;
}

enum toystore_status toystore_delete(struct toystore *node, const char *key)
{
    return simple_call(
        node,
        &(struct toystore_request){
            .type = TOYSTORE_PUT, .key = key_bytes(key), .change = TOYSTORE_DELETE, .simple = true},
        NULL, NULL);
}
