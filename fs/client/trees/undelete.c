/* undelete_tree(): a merging clone (tree/clone.h) straight to the old path, which goes on after a
 * failure. The regular files that have failed are then tried in earlier snapshots. All changes are
 * durable, and count against quotas without being refused. The command keeps no state but the mode
 * of its unfinished directories: after any interruption, a run with --missing does the rest. */
#include "client/trees/undelete_priv.h"

#include "client/settings/snapshot_omissions.h"
#include "client/spill_file.h"
#include "client/trees/mirror_overlap.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { OUTAGES_MAX = 3 }; /* failures of the cluster in a row, with no name restored in between */

/* Returns the path in the store of an entry of the clone in progress. The caller frees it. */
static char *whole_path(const struct revival *revival, const char *path)
{
    return path_join(revival->wanted->path, *revival->below != '\0' ? revival->below : path);
}

static void say_at(struct revival *revival, const char *path, const char *text)
{
    char *whole = whole_path(revival, path);
    progress_end(&revival->progress);
    report_path(*whole != '\0' ? whole : "/", text);
    free(whole);
}

void revival_fail(struct revival *revival, const char *path, const struct reply *failure)
{
    progress_end(&revival->progress);
    report_path(path, failure->why);
    revival->failures++;
    if (reply_is_outage(failure))
        store_io_give_up(&revival->present);
}

/* ---- clones ---- */

static bool clone_on_failure(void *arg, const char *path, mode_t kind, const struct reply *failure)
{
    struct revival *revival = arg;
    (void)kind;
    revival->outages += reply_is_outage(failure);
    if (failure->status == TOYSTORE_EXPIRED && !revival->is_retry)
        revival->snapshot.state = STORE_IO_EXPIRED;
    else if (revival->outages == OUTAGES_MAX)
        store_io_give_up(&revival->present);
    if (revival_has_failed(revival))
        return false;
    say_at(revival, path, failure->why);
    revival->failures++;
    return true;
}

static void count_name(struct name_counts *counts, mode_t kind)
{
    counts->directories += S_ISDIR(kind);
    counts->files += !S_ISDIR(kind);
}

static void note_left_out(struct revival *revival, const struct clone_entry *entry)
{
    count_name(&revival->left_out, entry->kind);
    if (!S_ISREG(entry->kind) || entry->directory == NULL || revival->is_retry)
        return;
    struct casualty casualty = {.directory = vfs_node_identity(entry->directory).file};
    SORTER_ADD(&revival->casualties[0], slice_str(entry->path), BYTES_OF(casualty));
}

/* Without --missing, the path was absent at the start, so a program has created the name since. */
static void note_kept(struct revival *revival, const struct clone_entry *entry)
{
    bool is_expected = revival->wanted->expects_names;
    if (entry->outcome == CLONE_OTHER_KIND)
        say_at(revival, entry->path,
               S_ISDIR(entry->kind) ? "this name is no directory now, and is kept; to restore what "
                                      "was below it, rename it first"
                                    : "this name is another kind of file now, and is kept");
    else if (!is_expected)
        say_at(revival, entry->path,
               S_ISDIR(entry->kind) ? "a program has created this directory meanwhile; it gets its "
                                      "entries, but keeps its own owner, mode and settings"
                                    : "a program has created this name meanwhile, so it is kept");
    else if (entry->is_substitute)
        say_at(
            revival, entry->path,
            "warning: this is a newer directory with another owner or mode; it gets the entries, "
            "but keeps its own access rights and settings");
    if (!is_expected && entry->node == NULL)
        count_name(&revival->left_out, entry->kind);
}

static void clone_on_entry(void *arg, const struct clone_entry *entry)
{
    struct revival *revival = arg;
    if (entry->node != NULL && *entry->path == '\0' && revival->top == NULL)
        revival->top = vfs_node_ref(entry->node);
    switch (entry->outcome) {
    case CLONE_LEFT_OUT:
        note_left_out(revival, entry);
        return;
    case CLONE_UNLISTED:
        revival->has_uncounted = true;
        return;
    case CLONE_UNLINKED:
        say_at(revival, entry->path,
               "restored as a separate file, because a hard link cannot lead into or out of a "
               "directory that has snapshots off");
        revival->failures++;
        count_name(&revival->restored, entry->kind);
        break;
    case CLONE_CREATED:
        count_name(&revival->restored, entry->kind);
        break;
    case CLONE_KEPT:
    case CLONE_OTHER_KIND:
        note_kept(revival, entry);
        break;
    }
    revival->outages = 0;
}

static bool clone_holds_directory(void *arg, struct clone_directory *directory)
{
    struct revival *revival = arg;
    char *whole = whole_path(revival, directory->path);
    bool holds = revival_has_settings(revival, whole, directory);
    if (holds)
        list_push_back(&revival->held, &directory->link);
    revival->is_woken |= holds;
    free(whole);
    return holds;
}

static bool clone_on_transient(void *arg, const char *path)
{
    struct revival *revival = arg;
    if (!revival->may_lack_files)
        return true;
    char *whole = whole_path(revival, path);
    progress_end(&revival->progress);
    omissions_print(whole);
    revival->has_uncounted = true;
    free(whole);
    return true;
}

static bool clone_on_progress(void *arg)
{
    struct revival *revival = arg;
    revival->progress.files = revival->restored.files;
    revival->progress.done_bytes = revival->totals.bytes;
    if (revival->restored.files > 0)
        progress_update(&revival->progress);
    return !revival_has_failed(revival);
}

static void clone_on_done(void *arg, bool is_whole)
{
    struct revival *revival = arg;
    (void)is_whole;
    revival->is_done = revival->is_woken = true;
}

/* Serves the clone until it is done. Settings need blocking calls, so they are restored here, while
 * the other entries go on. Returns false if the connection is lost. */
static bool clone_await(struct revival *revival)
{
    while (!revival->is_done && revival->present.state != STORE_IO_DISCONNECTED) {
        struct list *link = list_pop_front(&revival->held);
        revival->is_woken = false;
        if (link == NULL) {
            store_io_run(&revival->present, &revival->is_woken);
            continue;
        }
        struct clone_directory *held = container_of(link, struct clone_directory, link);
        struct clone_directory directory = *held;
        char *whole = whole_path(revival, held->path);
        directory.path = whole;
        revival_settle(revival, &directory);
        free(whole);
        if (revival->snapshot.state == STORE_IO_DISCONNECTED)
            return false;
        if (revival->present.state != STORE_IO_DISCONNECTED)
            clone_directory_continue(held);
    }
    return revival->is_done;
}

void revival_clone(struct revival *revival, struct store_io *io, const char *below,
                   struct vfs_node *directory)
{
    static const struct clone_merging merging = {clone_on_entry, clone_holds_directory};
    char *path = path_join(revival->wanted->path, below);
    revival->below = below;
    revival->is_done = false;
    clone_start(&(struct clone_options){.source = io->vfs,
                                        .from = revival_source(revival, io, path),
                                        .to = {.at = directory, .text = path_last_name(path)},
                                        .merging = &merging,
                                        .links = &revival->links,
                                        .totals = &revival->totals,
                                        .on_failure = clone_on_failure,
                                        .on_transient = clone_on_transient,
                                        .on_progress = clone_on_progress,
                                        .done = clone_on_done,
                                        .arg = revival});
    if (!clone_await(revival))
        revival->snapshot.state = revival->present.state = io->state = STORE_IO_DISCONNECTED;
    progress_end(&revival->progress);
    revival->below = "";
    free(path);
}

/* ---- the tree ---- */

static void print_counts(const struct revival *revival)
{
    struct name_counts restored = revival->restored, left_out = revival->left_out;
    const char *bound = revival->has_uncounted ? "at least " : "";
    if (revival->wanted->expects_names)
        client_say("restored %" PRIu64 " file%s and %" PRIu64 " director%s", restored.files,
                   restored.files == 1 ? "" : "s", restored.directories,
                   restored.directories == 1 ? "y" : "ies");
    if (left_out.files > 0)
        client_say("%s%" PRIu64 " file%s not restored", bound, left_out.files,
                   left_out.files == 1 ? " was" : "s were");
    if (left_out.directories > 0)
        client_say("%s%" PRIu64 " director%s not restored", bound, left_out.directories,
                   left_out.directories == 1 ? "y was" : "ies were");
    if (revival->has_uncounted)
        client_say("the number of missing files is unknown, because the snapshot does not show all "
                   "of the directories above");
}

/* Prints the result, and returns the exit status. */
static int conclude(const struct revival *revival)
{
    const struct undeletion *wanted = revival->wanted;
    const char *path = *wanted->path != '\0' ? wanted->path : "/";
    if (revival_has_failed(revival)) {
        const struct store_io *io =
            store_io_failed(&revival->snapshot) ? &revival->snapshot : &revival->present;
        if (store_io_failed(io))
            store_io_explain(io, "undelete");
        client_say("%s: a part is restored, and the number of missing files is unknown; to restore "
                   "the rest: %s",
                   quote_name(path), wanted->repair);
        return EXIT_INDETERMINATE;
    }
    print_counts(revival);
    bool lacks_names = revival->left_out.files + revival->left_out.directories > 0;
    if (lacks_names || revival->has_uncounted)
        client_say(
            "%s: a part is restored; to add the rest once the cause is gone, or from another "
            "snapshot: %s",
            quote_name(path), wanted->repair);
    return revival->failures > 0 || lacks_names || revival->has_uncounted || spill_has_failed()
               ? EXIT_NO
               : EXIT_DONE;
}

static int revive(struct revival *revival)
{
    revival_read_settings(revival);
    interrupt_defer();
    struct vfs_node *parent = revival_open_ancestors(revival);
    if (parent != NULL && revival->wanted->expects_names)
        revival_find_survivors(revival, parent);
    if (parent != NULL && !revival_has_failed(revival)) {
        revival_clone(revival, &revival->snapshot, "", parent);
        revival_retry_lost_files(revival);
    }
    revival_close_ancestors(revival);
    revival_free_settings(revival);
    vfs_node_unref(revival->top);
    if (parent != NULL || revival_has_failed(revival))
        return conclude(revival);
    report_path(revival->wanted->path, "nothing was restored at this path");
    return EXIT_NO;
}

/* Returns an exit status. */
static int find_in_snapshot(struct revival *revival)
{
    const char *path = revival->wanted->path;
    struct reply reply = {0};
    vfs_stat(revival->snapshot.vfs, undelete_source_path(&revival->source, path), reply_store,
             &reply);
    int error = store_io_wait(&revival->snapshot, &reply);
    int status = error == 0 ? EXIT_DONE : reply_is_outage(&reply) ? EXIT_NO_QUORUM : EXIT_NO;
    if (store_io_failed(&revival->snapshot))
        status = store_io_explain(&revival->snapshot, "undelete");
    else if (error == -ENOENT || error == -ENOTDIR)
        report_path(path, "not found in that snapshot; `toystore history PATH` lists its versions");
    else if (error < 0)
        report_path(path, reply.why);
    else if (S_ISDIR(reply.attr.st_mode) && revival->source.top == NULL) /* rm -r refuses mirrors */
        revival->failures += mirror_require_settled(&revival->snapshot, reply.node) != EXIT_DONE;
    if (error == 0 && revival->source.may_be_outdated)
        report_path(path, "warning: any changes from this snapshot until the removal are missing, "
                          "because toystore rm -r could not keep a second snapshot");
    reply_clear(&reply);
    return status;
}

int undelete_tree(struct store_client *client, const struct undeletion *undeletion)
{
    struct revival *revival = base_alloc(sizeof *revival);
    int status = undelete_source_open(client, undeletion->at_us, undeletion->path,
                                      &revival->snapshot, &revival->source);
    if (status != EXIT_DONE) {
        free(revival);
        return status;
    }
    revival->client = client;
    revival->wanted = undeletion;
    revival->may_lack_files = !snapshot_is_complete(client->remote, undeletion->at_us);
    revival->links.scratch = spill_space();
    revival->progress = (struct progress){.verb = "restored"};
    revival->below = "";
    list_init(&revival->held);
    for (size_t i = 0; i < ARRAY_COUNT(revival->casualties); i++)
        sorter_init(&revival->casualties[i], spill_space());
    store_io_open_durable(&revival->present, client->remote, VFS_QUOTAS_COUNT);
    status = find_in_snapshot(revival);
    if (status == EXIT_DONE)
        status = revive(revival);
    for (size_t i = 0; i < ARRAY_COUNT(revival->casualties); i++)
        sorter_clear(&revival->casualties[i]);
    scratch_map_free(&revival->links);
    if (revival->snapshot.state != STORE_IO_DISCONNECTED && store_io_close(&revival->present))
        store_io_close(&revival->snapshot);
    free(revival);
    return status;
}
