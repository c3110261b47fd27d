/* Finds the directories that receive mirrors; see mirror_targets.h. */
#include "client/overlay/mirror_targets.h"

#include "client/overlay/mirror_journal.h"
#include "client/overlay/mirror_source_identity.h"
#include "client/overlay/mirror_state_names.h"
#include "client/walks/blocking_tree_walk.h"
#include "rules/key.h"
#include "fs/core/store/keys.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

static void note_outage(struct receivers *receivers, enum toystore_status status, const char *why)
{
    if (receivers->outage.error == 0)
        receivers->outage = (struct reply){
            .done = true, .error = -EIO, .status = status, .why = base_string(slice_str(why))};
}

static void note_failure(struct receivers *receivers, const struct reply *reply)
{
    if (reply->error == -EPIPE || (reply->error < 0 && reply_is_outage(reply)))
        note_outage(receivers, reply->status ? reply->status : TOYSTORE_UNAVAILABLE, reply->why);
}

int receivers_wait(struct receivers *receivers, struct store_io *io, struct reply *reply)
{
    int error = store_io_wait(io, reply);
    if (io->state == STORE_IO_DISCONNECTED)
        receivers->io->state = STORE_IO_DISCONNECTED;
    note_failure(receivers, reply);
    return error;
}

bool receivers_stat(struct receivers *receivers, struct store_io *io, struct vfs_path path,
                    struct reply *ret)
{
    vfs_stat(path.at ? vfs_of(path.at) : io->vfs, path, reply_store, ret);
    return receivers_wait(receivers, io, ret) == 0 && S_ISDIR(ret->attr.st_mode);
}

bool receivers_has_staging(struct receivers *receivers, struct vfs_node *directory, uint32_t mirror)
{
    struct reply reply = {0};
    struct short_name name = staging_name(mirror);
    bool found = receivers_stat(receivers, receivers->io,
                                (struct vfs_path){.at = directory, .text = name.text}, &reply) &&
                 vfs_is_staging(reply.node);
    reply_clear(&reply);
    return found;
}

/* ---- notes ---- */

/* Reads the beginning of a note into `room`. Returns its bytes, none if it cannot be read. */
static struct slice read_head(struct receivers *receivers, struct vfs_path note,
                              uint8_t room[SOURCE_RECORD_SIZE_MAX], int *ret_error)
{
    struct reply opened = {0}, read = {0};
    vfs_open(receivers->io->vfs, note, reply_store, &opened);
    *ret_error = receivers_wait(receivers, receivers->io, &opened);
    if (*ret_error == 0) {
        vfs_read(opened.file, 0, room, SOURCE_RECORD_SIZE_MAX, reply_store, &read);
        *ret_error = receivers_wait(receivers, receivers->io, &read);
        if (*ret_error != -EPIPE)
            vfs_close(opened.file);
    }
    struct slice head = slice_of(room, *ret_error == 0 ? read.size : 0);
    reply_clear(&opened);
    reply_clear(&read);
    return head;
}

static void read_note(struct receivers *receivers, struct vfs_path note)
{
    uint8_t room[SOURCE_RECORD_SIZE_MAX];
    struct source_record record;
    struct journal journal;
    uint32_t receiver;
    int error;
    if (note_name_parse(note.text, NOTE_SOURCE, &receiver)) {
        struct slice key = slice_of(&receiver, sizeof receiver);
        if (!source_record_decode(read_head(receivers, note, room, &error), &record)) {
            receivers->has_unreadable_path |= error != -ENOENT;
        } else if (map_get(&receivers->paths, key) == NULL) {
            map_put(&receivers->paths, key, base_string(slice_str(record.directory)));
            map_put(&receivers->staging_paths, key,
                    path_join(record.directory, staging_name(record.mirror).text));
        }
    } else if (note_name_parse(note.text, NOTE_JOURNAL, &receiver)) {
        bool valid = journal_decode_head(read_head(receivers, note, room, &error), &journal);
        if (error == -ENOENT)
            return;
        if (!valid)
            receivers->notes = NOTES_UNREADABLE;
        receivers->applications =
            base_realloc(receivers->applications,
                         (receivers->application_count + 1) * sizeof *receivers->applications);
        receivers->applications[receivers->application_count++] = (struct application){
            receiver, valid ? journal.mirror : 0, valid && journal.base_cut == 0};
    }
}

void receivers_read(struct store_io *io, struct receivers *ret)
{
    struct reply notes = {0};
    uint64_t after = 0;
    *ret = (struct receivers){.io = io};
    vfs_hidden(io->vfs, NOTES_DIRECTORY, VFS_MISSING_FAILS, reply_store, &notes);
    int error = receivers_wait(ret, io, &notes);
    ret->notes = error == 0 ? NOTES_READ : error == -ENOENT ? NOTES_NONE : NOTES_UNREADABLE;
    for (bool more = error == 0; more; more = after != 0) {
        struct reply page = {0};
        vfs_list(io->vfs, (struct vfs_path){.at = notes.node}, after, VFS_LIST_NAMES, reply_store,
                 &page);
        if (receivers_wait(ret, io, &page) < 0)
            ret->notes = NOTES_UNREADABLE;
        for (size_t i = 0; i < page.count; i++)
            read_note(ret, (struct vfs_path){.at = notes.node, .text = page.entries[i].name});
        after = page.next;
        reply_clear(&page);
    }
    reply_clear(&notes);
}

void receivers_free(struct receivers *receivers)
{
    map_free_with_values(&receivers->paths);
    map_free_with_values(&receivers->staging_paths);
    free(receivers->applications);
    reply_clear(&receivers->outage);
}

/* ---- cuts ---- */

struct listing {
    struct history_settings settings;
    enum toystore_status status;
};

static void list_on_settings(void *arg, const struct toystore_result *result)
{
    struct listing *listing = arg;
    listing->status = result->status;
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        !history_settings_decode(slice_public(result->versions[0].value), &listing->settings))
        listing->status = TOYSTORE_INVALID;
}

void receivers_list_cuts(struct receivers *receivers, uint64_t at_us, struct received_cuts *ret)
{
    struct remote *remote = receivers->io->remote;
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = client_key(KEY_HISTORY), .strict = 1};
    struct listing *listing = base_alloc(sizeof *listing);
    const struct history_settings *settings = &listing->settings;
    uint64_t shown_us = remote_at_us(remote);
    history_settings_init(&listing->settings);
    remote_be_at(remote, 0);
    if (!remote_call(remote, &get, list_on_settings, listing))
        listing->status = TOYSTORE_UNAVAILABLE;
    remote_be_at(remote, shown_us);
    if (listing->status != TOYSTORE_OK && listing->status != TOYSTORE_NOT_FOUND)
        note_outage(receivers, listing->status, toystore_status_meaning(listing->status));
    ret->count = 0;
    for (size_t i = 0; listing->status == TOYSTORE_OK && i < settings->name_count; i++) {
        const struct snapshot *snapshot = history_find_at(settings, settings->names[i].at_us);
        const struct snapshot *read = at_us != 0 ? history_find_time(settings, at_us) : NULL;
        struct mirror_name name;
        if (snapshot == NULL || !mirror_name_parse(settings->names[i].text, &name) ||
            name.state != CUT_RECEIVED)
            continue;
        /* Only logical times are in order after a clock was wrong. */
        bool is_newer = at_us != 0 && (read == NULL || snapshot->at_us > read->at_us);
        ret->items[ret->count++] =
            (struct received_cut){name.path, is_newer ? 0 : snapshot->time_us};
    }
    free(listing);
}

/* ---- searching ---- */

struct search {
    struct receivers *receivers;
    struct store_io *io;
    const struct toystore_op *file; /* NULL: search for the path whose hash is `receiver` */
    uint32_t receiver;
    char *found;
};

static bool is_over(const struct search *search)
{
    return search->found != NULL || search->receivers->outage.error != 0;
}

/* Tests the directory `node`. Takes over `path`. */
static void test_directory(struct search *search, const struct vfs_node *node, char *path)
{
    struct vfs_identity identity = vfs_node_identity(node);
    if (search->file ? op_equal(search->file, &identity.file)
                     : mirror_name_of(path).path == search->receiver)
        search->found = path;
    else
        free(path);
}

static bool is_directory(void *arg, const char *path, const struct vfs_entry *entry)
{
    (void)arg;
    (void)path;
    return S_ISDIR(entry->attr.st_mode);
}

static void search_below(struct search *search, const char *top)
{
    /* Without the overlay, which this search helps to build. */
    struct store_io io = {.remote = search->io->remote, .vfs = search->io->vfs};
    struct walk walk;
    const struct walk_step *step;
    walk_begin(&walk, &io, (struct vfs_path){.text = top},
               (struct walk_options){.detail = VFS_LIST_NAMES, .wants = is_directory});
    while (!is_over(search) && (step = walk_next(&walk)) != NULL) {
        store_io_note_progress(&io); /* the first outage ends the search, and nothing else does */
        if (step->failure != NULL)
            note_failure(search->receivers, step->failure);
        else if (step->event == WALK_ENTER)
            test_directory(search, step->entry->node, path_join(top, step->path));
    }
    walk_end(&walk);
    if (io.state != STORE_IO_DISCONNECTED)
        return;
    search->io->state = search->receivers->io->state = STORE_IO_DISCONNECTED;
    note_outage(search->receivers, TOYSTORE_UNAVAILABLE, remote_error(io.remote));
}

/* Searches the directories above `top`, and then the tree at `top`. */
static char *search_around(struct search *search, const char *top)
{
    for (const char *slash = strchr(top, '/'); slash && !is_over(search);
         slash = strchr(slash + 1, '/')) {
        struct reply reply = {0};
        char *above = base_string(slice_of(top, (size_t)(slash - top)));
        if (receivers_stat(search->receivers, search->io, (struct vfs_path){.text = above}, &reply))
            test_directory(search, reply.node, above);
        else
            free(above);
        reply_clear(&reply);
    }
    if (!is_over(search))
        search_below(search, top);
    return search->found;
}

char *receivers_find_in_cut(struct receivers *receivers, struct store_io *io, uint32_t receiver)
{
    const char *path = map_get(&receivers->paths, slice_of(&receiver, sizeof receiver));
    if (path != NULL)
        return base_string(slice_str(path));
    return search_around(&(struct search){.receivers = receivers, .io = io, .receiver = receiver},
                         "");
}

char *receivers_search(struct receivers *receivers, uint32_t hash, const char *top)
{
    struct search search = {.receivers = receivers, .io = receivers->io, .receiver = hash};
    search_below(&search, top);
    return search.found;
}

/* Returns true if the receiver's directory is still at `path`, or is being restored there. */
static bool is_in_place(struct receivers *receivers, const char *path,
                        const struct toystore_op *file)
{
    struct reply reply = {0};
    bool exists = receivers_stat(receivers, receivers->io, (struct vfs_path){.text = path}, &reply);
    struct vfs_identity identity =
        exists ? vfs_node_identity(reply.node) : (struct vfs_identity){0};
    bool found = exists && op_equal(file, &identity.file);
    for (size_t i = 0; exists && !found && i < receivers->application_count; i++)
        found = receivers->applications[i].receiver == mirror_name_of(path).path &&
                receivers_has_staging(receivers, reply.node, receivers->applications[i].mirror);
    reply_clear(&reply);
    return found;
}

char *receivers_find_again(struct receivers *receivers, const char *path,
                           const struct toystore_op *file, const char *top)
{
    if (is_in_place(receivers, path, file))
        return path_is_within(path, top) || path_is_within(top, path) ? base_string(slice_str(path))
                                                                      : NULL;
    struct search search = {.receivers = receivers, .io = receivers->io, .file = file};
    return op_none(file) ? NULL : search_around(&search, top);
}
