/* Waits for the trash before an erasure; see history_forget_trash.h. */
#include "cli/cmd/history_forget_trash.h"

#include "base/name_quoting.h"
#include "client/connection/cluster_version.h"
#include "client/files/trash_list_reader.h"
#include "client/wait_messages.h"
#include "vfs/vfs_trash.h"

#include <stdlib.h>

enum { POLL_MS = 500 };

struct watch {
    struct store_io io;
    struct trash_reading reading; /* the result of the latest read of the trash's list */
    struct reply call;            /* the reply to the latest request on the trash directory */
    struct map awaited; /* the set of ids of the trees that were in the trash at the first poll */
    bool is_first_poll;
    /* Number of awaited trees in the trash directory that the trash's list lacks. */
    size_t unlisted;
};

static bool is_awaited(struct watch *watch, uint64_t id)
{
    struct slice key = slice_of(&id, sizeof id);
    if (watch->is_first_poll)
        map_put(&watch->awaited, key, watch);
    return map_get(&watch->awaited, key) != NULL;
}

/* The list is limited, and a node adds the other trees only once a minute. */
static int count_unlisted(struct watch *watch)
{
    struct reply *call = &watch->call;
    uint64_t after = 0;
    watch->unlisted = 0;
    reply_clear(call);
    vfs_find_trash(watch->io.vfs, reply_store, call);
    int error = store_io_wait(&watch->io, call);
    if (error < 0)
        return error == -ENOENT ? 0 : error;
    struct vfs_node *trash = vfs_node_ref(call->node);
    do {
        reply_clear(call);
        vfs_list(watch->io.vfs, (struct vfs_path){.at = trash}, after, VFS_LIST_NAMES, reply_store,
                 call);
        error = store_io_wait(&watch->io, call);
        for (size_t i = 0; error == 0 && i < call->count; i++) {
            uint64_t id = trash_name_parse(call->entries[i].name);
            watch->unlisted += id != 0 && is_awaited(watch, id) &&
                               trash_list_find(&watch->reading.list, id) == NULL;
        }
        after = call->next;
    } while (error == 0 && after != 0);
    vfs_node_unref(trash);
    return error;
}

/* Reads the trash, and leaves only the awaited entries in its list. Returns NULL, or the cause of a
 * failure. */
static const char *poll_trash(struct watch *watch)
{
    struct trash_list *list = &watch->reading.list;
    if (trash_reading_fetch(&watch->io, &watch->reading) < 0)
        return watch->reading.reply.why;
    if (count_unlisted(watch) < 0)
        return watch->call.why;
    for (size_t i = list->count; i-- > 0;)
        if (!is_awaited(watch, list->entries[i].id))
            trash_list_remove(list, list->entries[i].id);
    watch->is_first_poll = false;
    return NULL;
}

/* Returns true if a tree remains whose deletion can still be expected. */
static bool is_worth_waiting(const struct watch *watch, struct stall *stall)
{
    const struct trash_list *list = &watch->reading.list;
    uint64_t mark = watch->unlisted + list->count;
    size_t healthy = watch->unlisted, failed = 0;
    for (size_t i = 0; i < list->count; i++) {
        const struct trash_entry *entry = &list->entries[i];
        if (entry->kind == TRASH_TREE) {
            mark += entry->removed;
            ++*(entry->failure.size > 0 ? &failed : &healthy);
        }
    }
    return healthy + failed > 0 &&
           stall_ms(stall, mark) < (healthy > 0 ? WAITING_STALLED_MS : WAITING_BLOCKED_MS);
}

static void add_message(struct trash_remains *remains, char *text)
{
    buf_append(&remains->messages, text, strlen(text) + 1);
    free(text);
}

static void describe_remains(const struct watch *watch, struct trash_remains *remains)
{
    const struct trash_list *list = &watch->reading.list;
    for (size_t i = 0; i < list->count; i++) {
        char *path = base_string(list->entries[i].path);
        add_message(remains,
                    base_format(list->entries[i].kind == TRASH_COPY
                                    ? "the unfinished copy %s; wait until it is complete, or until "
                                      "toystore status no longer shows it"
                                    : "the removed tree %s, which the nodes cannot delete; remove "
                                      "the cause that toystore status shows",
                                quote_name(path)));
        free(path);
    }
    if (watch->unlisted > 0)
        add_message(remains,
                    base_format("removed trees that no node is deleting; see toystore status"));
}

struct trash_remains trash_remains_await(struct store_client *client)
{
    struct trash_remains remains = {0};
    if (!cluster_allows(client, PROTOCOL_FRAMES))
        return remains;
    struct watch *watch = base_alloc(sizeof *watch);
    struct stall stall = {0};
    const char *why;
    watch->is_first_poll = true;
    store_io_open_durable(&watch->io, client->remote, VFS_QUOTAS_COUNT);
    waiting_for("the nodes to delete the trees that toystore rm -r has left in the trash");
    while ((why = poll_trash(watch)) == NULL && is_worth_waiting(watch, &stall))
        store_io_sleep(&watch->io, POLL_MS);
    if (why != NULL)
        add_message(&remains, base_format("the trash, which cannot be read: %s", quote_text(why)));
    else
        describe_remains(watch, &remains);
    reply_clear(&watch->call);
    reply_clear(&watch->reading.reply);
    map_free(&watch->awaited);
    store_io_close(&watch->io); /* it has only read, and the next request finds a lost connection */
    free(watch);
    return remains;
}

void trash_remains_report(const struct trash_remains *remains, const char *path)
{
    const char *messages = (const char *)buf_slice(&remains->messages).data;
    for (size_t at = 0; at < remains->messages.size; at += strlen(messages + at) + 1)
        client_say("%s: the data may remain in %s, and repeat this command", quote_name(path),
                   messages + at);
}

void trash_remains_free(struct trash_remains *remains)
{
    buf_free(&remains->messages);
}
