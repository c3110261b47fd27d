/* Blocking reads of the garbage lists and the open lists; see garbage.h. */
#include "cli/locks/garbage.h"

enum { PAGE_LISTS_MAX = 256 };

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
    struct buf value;                   /* of a get */
    struct op_id lists[PAGE_LISTS_MAX]; /* of a listing, as are the other fields */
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

const char *garbage_read_all(struct store_io *io, garbage_visit_fn *visit, void *arg)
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
            failure = garbage_read_list(io, &page.lists[i], visit, arg);
    }
    return failure;
}
