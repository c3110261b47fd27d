/* Waits for the garbage lists before an erasure; see history_forget_pending_chunks.h.
 *
 * The wait includes the garbage of other files, because an item need not reveal that it belongs to
 * the path: it may be a clone or have had another name. Only garbage of the erased files can make
 * the command fail. */
#include "cli/cmd/history_forget_pending_chunks.h"

#include "base/name_quoting.h"
#include "cli/locks/garbage_list_reader.h"
#include "cli/locks/lock_listing_state.h"
#include "client/connection/cluster_version.h"
#include "client/files/file_version.h"
#include "client/wait_messages.h"

enum { POLL_MS = 500, READ_TRIES = 20 };

struct watch {
    struct lock_survey survey; /* survey.kept lists the erased files that are still open */
    const struct erased_files *files;
    struct map keys; /* the set of store keys that the path has had */
    enum { KEYS_UNREAD, KEYS_READ, KEYS_UNKNOWN } key_state;
    struct buf awaited; /* op_ids of the garbage lists that had items which no open file keeps */
    struct op_id last_awaited;
    uint64_t left_bytes;  /* encoded size of the garbage still awaited, as a measure of progress */
    bool has_erased_file; /* true if the awaited garbage includes one of the erased files */
};

static void read_keys(struct watch *watch)
{
    const struct erased_files *files = watch->files;
    watch->key_state = KEYS_READ;
    for (size_t i = 0; watch->key_state == KEYS_READ && i <= files->time_count; i++) {
        struct lookup lookup;
        uint64_t time_us = i == 0 ? 0 : files->times_us[i - 1];
        if (!file_key_at(watch->survey.client, files->path, time_us, &lookup))
            watch->key_state = KEYS_UNKNOWN;
        else if (lookup.error == 0)
            map_put(&watch->keys, slice_str(lookup.key), watch);
        lookup_free(&lookup);
    }
}

static bool is_erased(struct watch *watch, const struct garbage_item *item)
{
    const struct erased_files *files = watch->files;
    for (size_t i = 0; i < files->count; i++)
        if (op_id_equal(&files->list[i].id, &item->file))
            return true;
    if (!slice_equal(key_name(item->key), slice_str(path_last_name(files->path))))
        return false;
    if (watch->key_state == KEYS_UNREAD)
        read_keys(watch);
    return map_get(&watch->keys, item->key) != NULL;
}

static void watch_on_item(void *arg, const struct op_id *list, const struct garbage_item *item)
{
    struct watch *watch = arg;
    const struct open_census *census = remote_face(watch->survey.io.remote).census;
    bool is_wanted = is_erased(watch, item);
    if (census_keeps(census, &item->file, garbage_versions(item))) {
        if (is_wanted)
            survey_add_kept(&watch->survey, item);
        return;
    }
    if (watch->awaited.size == 0 || !op_id_equal(&watch->last_awaited, list))
        buf_append(&watch->awaited, list, sizeof *list);
    watch->last_awaited = *list;
    watch->left_bytes += item->chunks.items.size + item->pages.items.size;
    watch->has_erased_file = watch->has_erased_file || is_wanted;
}

/* Reads all lists, or else those that are still awaited. Returns NULL, or the cause of a failure.
 */
static const char *poll_lists(struct watch *watch, bool reads_all)
{
    struct store_io *io = &watch->survey.io;
    struct buf before = watch->awaited;
    const struct op_id *lists = (const void *)buf_slice(&before).data;
    size_t count = reads_all ? 0 : before.size / sizeof *lists;
    watch->awaited = (struct buf){0};
    watch->left_bytes = 0;
    watch->has_erased_file = false;
    const char *failure = garbage_read_census(io);
    if (failure == NULL && reads_all)
        failure = garbage_read_all(io, watch_on_item, watch);
    for (size_t i = 0; failure == NULL && i < count; i++)
        failure = garbage_read_list(io, &lists[i], watch_on_item, watch);
    buf_free(&before);
    /* A mount may hold chunks of a deleted file that no list has, such as those of later writes. */
    for (size_t i = 0; failure == NULL && i < watch->files->count; i++)
        if (watch->files->list[i].until_us != 0)
            survey_add_kept(&watch->survey,
                            &(struct garbage_item){.file = watch->files->list[i].id});
    return failure;
}

/* Like poll_lists(), but outlasts the failure of a node. A failed poll has dropped some lists. */
static const char *poll_with_retries(struct watch *watch, bool reads_all)
{
    const char *failure = poll_lists(watch, reads_all);
    for (unsigned tries = 1; failure != NULL && tries < READ_TRIES; tries++) {
        if (store_io_failed(&watch->survey.io))
            break;
        store_io_sleep(&watch->survey.io, POLL_MS);
        failure = poll_lists(watch, true);
    }
    return failure;
}

static void report_keeper(const struct watch *watch, const struct holder *holder,
                          const char *outcome)
{
    const char *path = quote_name(watch->files->path);
    if (holder == NULL) {
        client_say("%s: %s, because a mount still has it open, which is in a handover or has just "
                   "ended; repeat this command in a minute",
                   path, outcome);
        return;
    }
    const struct roster_member *member = holder->member;
    if (holder->answer != NULL && holder->answer->mount.is_known)
        client_say("%s: %s, because a mount still has it open: %s on %s; close the file there, and "
                   "repeat this command",
                   path, outcome, quote_name_bytes(holder->answer->mount.value),
                   quote_name(member->name));
    else if (holder->answer != NULL)
        client_say("%s: %s, because %s still has it open, as for an HTTP or S3 download; wait "
                   "until that ends, and repeat this command",
                   path, outcome, quote_name(member->name));
    else
        client_say("%s: %s, because %s still has it open, and does not answer; close the file "
                   "there, or wait a minute after that member is dead, and repeat this command",
                   path, outcome, quote_name(member->name));
}

static void report_keepers(struct watch *watch, const char *outcome)
{
    struct map reported = {0}; /* a set of sessions */
    survey_ask_keepers(&watch->survey);
    MAP_VALUES (const struct kept_file, kept, &watch->survey.kept) {
        struct slice session = slice_of(kept->session.bytes, SESSION_SIZE);
        if (map_get(&reported, session) == NULL)
            report_keeper(watch, kept->holder, outcome);
        map_put(&reported, session, watch);
    }
    map_free(&reported);
}

static int await_lists(struct watch *watch, const char *outcome)
{
    struct stall stall = {0};
    waiting_for("the storage nodes to free the chunks of deleted files");
    for (bool is_first = true;; is_first = false) {
        const char *failure = poll_with_retries(watch, is_first);
        if (watch->key_state == KEYS_UNKNOWN)
            return watch->survey.client->exit_status;
        if (failure != NULL) {
            client_say("%s: %s, because the lists of open and deleted files cannot be read: %s; "
                       "see toystore status, and repeat this command",
                       quote_name(watch->files->path), outcome, failure);
            return EXIT_NO_QUORUM;
        }
        if (watch->survey.kept.count > 0) {
            report_keepers(watch, outcome);
            return EXIT_NO;
        }
        if (watch->awaited.size == 0 || stall_ms(&stall, watch->left_bytes) >= WAITING_BLOCKED_MS)
            break;
        store_io_sleep(&watch->survey.io, POLL_MS);
    }
    if (!watch->has_erased_file)
        return EXIT_DONE;
    client_say("%s: %s, because the storage nodes do not free its chunks; remove the cause that "
               "toystore status shows, and repeat this command",
               quote_name(watch->files->path), outcome);
    return EXIT_NO;
}

int garbage_await(struct store_client *client, const struct erased_files *files,
                  const char *outcome)
{
    if (!cluster_allows(client, PROTOCOL_OPEN_FILES))
        return EXIT_DONE;
    struct watch watch = {.survey.client = client, .files = files};
    store_io_open(&watch.survey.io, client->remote);
    int status = await_lists(&watch, outcome);
    if (*remote_error(client->remote) != '\0')
        watch.survey.io.state = STORE_IO_DISCONNECTED;
    store_io_close(&watch.survey.io);
    survey_free(&watch.survey);
    map_free(&watch.keys);
    buf_free(&watch.awaited);
    return status;
}
