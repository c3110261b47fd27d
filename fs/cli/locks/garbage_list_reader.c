/* Blocking reads of the garbage lists and the open lists; see garbage_list_reader.h. */
#include "cli/locks/garbage_list_reader.h"

#include "client/interrupt.h"
#include "client/wait_messages.h"

enum { PAGE_LISTS_MAX = 256, POLL_MS = 500 };

struct census_read {
    struct census_wait wait;
    bool is_done;
    int error;
};

static void read_on_census(struct census_wait *wait, int error)
{
    struct census_read *read = container_of(wait, struct census_read, wait);
    read->is_done = true;
    read->error = error;
}

const char *garbage_read_census(struct store_io *io)
{
    struct census_read read = {.wait.done = read_on_census};
    census_ask(remote_face(io->remote).census, &read.wait, 0);
    if (!store_io_run(io, &read.is_done)) {
        census_cancel(&read.wait);
        return remote_error(io->remote);
    }
    return read.error < 0 ? "a list of open files is unreadable, or too few replicas answered"
                          : NULL;
}

struct answer {
    enum toystore_status status;
    struct buf value; /* the value that a get has returned */
    /* One page of a listing of the garbage lists, which the fields below describe. */
    struct op_id lists[PAGE_LISTS_MAX];
    size_t count;
    uint64_t after;
    bool has_more;
};

static void read_on_answer(void *arg, const struct toystore_result *result)
{
    struct answer *answer = arg;
    answer->status = result->status;
    if (result->status != TOYSTORE_OK)
        return;
    if (result->version_count > 0)
        buf_append(&answer->value, result->versions[0].value.data, result->versions[0].value.size);
    answer->count = min_size(result->entry_count, PAGE_LISTS_MAX);
    answer->has_more = result->entry_count > (result->more ? 0 : PAGE_LISTS_MAX);
    for (size_t i = 0; i < answer->count; i++) {
        answer->lists[i] = op_of_text(slice_public(result->entries[i].name));
        answer->after = result->entries[i].cookie;
    }
}

static const char *ask(struct store_io *io, struct toystore_request request, struct answer *ret)
{
    *ret = (struct answer){0};
    request.strict = 1;
    if (!remote_call(io->remote, &request, read_on_answer, ret)) {
        io->state = STORE_IO_DISCONNECTED;
        return remote_error(io->remote);
    }
    bool is_known = ret->status == TOYSTORE_OK || ret->status == TOYSTORE_NOT_FOUND;
    return is_known ? NULL : toystore_status_meaning(ret->status);
}

static bool visit_items(struct slice value, const struct op_id *id, garbage_visit_fn *visit,
                        void *arg)
{
    struct garbage_list list;
    struct garbage_item item;
    if (!garbage_list_decode(value, &list))
        return false;
    struct cursor cursor = cursor_of(list.files.items);
    for (uint32_t i = 0; i < list.files.count; i++) {
        if (!garbage_item_read(&cursor, &item))
            return false;
        visit(arg, id, &item);
    }
    return true;
}

const char *garbage_read_list(struct store_io *io, const struct op_id *list,
                              garbage_visit_fn *visit, void *arg)
{
    char key[sizeof KEY_GARBAGE_LISTS + OP_TEXT_SIZE] = KEY_GARBAGE_LISTS;
    struct answer answer;
    op_text(key + strlen(KEY_GARBAGE_LISTS), list);
    const char *failure =
        ask(io, (struct toystore_request){.type = TOYSTORE_GET, .key = client_key(key)}, &answer);
    if (failure == NULL && answer.status == TOYSTORE_OK &&
        !visit_items(buf_slice(&answer.value), list, visit, arg))
        failure = "a garbage list is corrupt or has a newer format";
    buf_free(&answer.value);
    return failure;
}

/* Reads a list, or only notes it. Returns NULL, or the cause of a failure. */
typedef const char *list_visit_fn(struct store_io *io, const struct op_id *list, void *arg);

static const char *visit_lists(struct store_io *io, list_visit_fn *visit, void *arg)
{
    struct answer page = {.has_more = true};
    const char *failure = NULL;
    while (failure == NULL && page.has_more) {
        struct toystore_request request = {
            .type = TOYSTORE_LIST,
            .key = {KEY_GARBAGE_LISTS, strlen(KEY_GARBAGE_LISTS) - 1},
            .after = page.after,
            .limit = PAGE_LISTS_MAX};
        failure = ask(io, request, &page);
        buf_free(&page.value);
        for (size_t i = 0; failure == NULL && i < page.count; i++)
            failure = visit(io, &page.lists[i], arg);
    }
    return failure;
}

struct item_visitor {
    garbage_visit_fn *visit;
    void *arg;
};

static const char *read_items(struct store_io *io, const struct op_id *list, void *arg)
{
    const struct item_visitor *visitor = arg;
    return garbage_read_list(io, list, visitor->visit, visitor->arg);
}

const char *garbage_read_all(struct store_io *io, garbage_visit_fn *visit, void *arg)
{
    return visit_lists(io, read_items, &(struct item_visitor){visit, arg});
}

/* ---- waiting for the command's own garbage ---- */

struct own_garbage {
    struct store_face face;
    struct session session;
    uint64_t lists;
    uint64_t unkept; /* number of items that no open file keeps, in the first list that has any */
};

static void own_on_item(void *arg, const struct op_id *list, const struct garbage_item *item)
{
    struct own_garbage *own = arg;
    (void)list;
    own->unkept += !census_keeps(own->face.census, &item->file, garbage_versions(item));
}

static const char *own_on_list(struct store_io *io, const struct op_id *list, void *arg)
{
    struct own_garbage *own = arg;
    if (session_compare(&list->session, &own->session) != 0)
        return NULL;
    const char *failure = own->lists++ == 0 ? garbage_read_census(io) : NULL;
    return failure != NULL || own->unkept > 0 ? failure
                                              : garbage_read_list(io, list, own_on_item, own);
}

const char *garbage_await_own(struct store_io *io)
{
    struct stall stall = {0};
    struct own_garbage own = {.face = remote_face(io->remote)};
    own.session = op_from_public(own.face.op_new(own.face.arg)).session;
    waiting_for("the storage nodes to free the space");
    while (!interrupt_is_pending()) {
        own.lists = own.unkept = 0;
        const char *failure = visit_lists(io, own_on_list, &own);
        if (store_io_failed(io) || (failure == NULL && own.unkept == 0))
            return failure;
        if (stall_ms(&stall, failure ? 0 : own.lists << 32 | own.unkept) >= WAITING_BLOCKED_MS)
            return failure != NULL ? failure : "the storage nodes make no progress";
        store_io_sleep(io, POLL_MS);
    }
    return "interrupted";
}
