/* Finds the paths of locked files, and of open files that keep garbage.
 *
 * No index leads from a FILEID to a path. But a mount knows the keys of its open files and of the
 * directories above them, and the store leads from an outdated key to the current one. That costs a
 * few reads for each file. Only a file without such a hint needs a search of the tree, which is
 * short unless the user has named a directory. Without a quorum, the hints are used unchecked. */
#include "cli/locks/lock_listing_state.h"
#include "client/files/lookup.h"
#include "client/wait_messages.h"
#include "client/walks/blocking_tree_walk.h"
#include "vfs/vfs_handle.h"

#include <stdlib.h>

enum { DIRECTORY_COST = 20 }; /* in entries, for the request that lists it */
enum { SHORT_SEARCH_ENTRIES = 20000, SHORT_SEARCH_MS = 3000, DEPTH_MAX = 2048 };

struct finder {
    struct lock_survey *survey;
    struct map paths; /* a directory's key prefix -> its path, or "" if unknown */
    unsigned depth;
    size_t unknown, unlinked; /* numbers of files that a search of the tree may still find */
};

struct location {
    int error;  /* -ENOENT if the file has no name; `path` is then its last one */
    char *path; /* the file's path; NULL if unknown */
    bool has_other_names;
};

static char *path_of_key(struct finder *finder, struct slice key);

/* Finds the current path of the file `id` from its last known key, which may be empty and ends with
 * a NUL. */
static struct location locate(struct finder *finder, const struct toystore_op *id, mode_t kind,
                              struct slice key)
{
    struct store_io *io = &finder->survey->io;
    struct reply reply = {0};
    /* The directories come first: reading one makes the holder of its delegation publish it. */
    struct location found = {.path = path_of_key(finder, key)};
    if (!store_io_failed(io)) {
        vfs_locate(io->vfs, id, kind, key, reply_store, &reply);
        found.error = store_io_wait(io, &reply);
        found.has_other_names = reply.attr.st_nlink > 1;
        if (found.error != -ENOENT) {
            free(found.path);
            found.path = reply.text ? path_of_key(finder, slice_str(reply.text)) : NULL;
        }
    }
    reply_clear(&reply);
    return found;
}

/* A prefix without a FILEID is the key at which its directory was created. Returns that path, or
 * NULL if the directory is no longer there. */
static char *original_path(struct finder *finder, struct slice prefix)
{
    struct lock_survey *survey = finder->survey;
    struct lookup lookup = {0};
    char *key = base_string(prefix), *path = path_of_key(finder, slice_str(key));
    if (path == NULL || store_io_failed(&survey->io) ||
        !lookup_run(survey->client, LOOKUP_DIRECTORY, path, &lookup) ||
        strcmp(lookup.prefix, key) != 0) {
        free(path);
        path = NULL;
    }
    if (lookup.error == -EPIPE)
        survey->io.state = STORE_IO_DISCONNECTED;
    lookup_free(&lookup);
    free(key);
    return path;
}

static const char *path_of_prefix(struct finder *finder, struct slice prefix)
{
    const struct lock_directory_info *hint = map_get(&finder->survey->directories, prefix);
    const char *known = map_get(&finder->paths, prefix);
    struct toystore_op id;
    if (known != NULL)
        return known;
    if (finder->depth == DEPTH_MAX)
        return "";
    map_put(&finder->paths, prefix, base_alloc(1)); /* outdated hints can form a cycle */
    finder->depth++;
    char *path = dirs_file(prefix, &id) || survey_parse_id(slice_str(hint ? hint->id : ""), &id)
                     ? locate(finder, &id, S_IFDIR, hint ? hint->key : slice_str("")).path
                     : original_path(finder, prefix);
    finder->depth--;
    if (path == NULL)
        return "";
    free(map_get(&finder->paths, prefix));
    map_put(&finder->paths, prefix, path);
    return path;
}

/* Returns the path, which the caller frees, or NULL. `key` is followed by a NUL. */
static char *path_of_key(struct finder *finder, struct slice key)
{
    struct slice prefix = key_parent_of(key);
    const char *directory = prefix.size > 0 ? path_of_prefix(finder, prefix) : "";
    if (key.size == 0 || (prefix.size > 0 && directory[0] == '\0'))
        return NULL;
    return path_join(directory, (const char *)key_last_of(key).data);
}

static void place_file(struct finder *finder, struct locked_file *file, const char *top)
{
    struct location found =
        locate(finder, &file->file, S_IFREG, file->hint ? file->hint->key : slice_str(""));
    bool is_within = found.path != NULL && path_is_within(found.path, top);
    if (found.error == -ENOENT && file->hint != NULL)
        file->place = PLACE_UNLINKED;
    else if (is_within)
        file->place = PLACE_FOUND;
    else if (found.path != NULL && !found.has_other_names)
        file->place = PLACE_OUTSIDE;
    if (is_within)
        file->path = found.path;
    else
        free(found.path);
    finder->unknown += file->place == PLACE_UNKNOWN;
    finder->unlinked += file->place == PLACE_UNLINKED;
}

static void search_on_file(struct finder *finder, const char *top, const struct walk_step *step)
{
    char id[OP_TEXT_SIZE + 1];
    survey_format_id(&step->entry->identity.file, id);
    struct locked_file *file = map_get(&finder->survey->files, slice_str(id));
    if (file == NULL || file->row_count == 0 || file->place == PLACE_FOUND)
        return;
    finder->unknown -= file->place == PLACE_UNKNOWN;
    finder->unlinked -= file->place == PLACE_UNLINKED;
    free(file->path);
    file->path = path_join(top, step->path);
    file->place = PLACE_FOUND;
}

/* Returns true if it has seen every name below `top`. A file that seems unlinked gets a short
 * search, because a new file at its old name hides the forwarding pointer of a rename. */
static bool search(struct finder *finder, const char *top, bool is_unlimited)
{
    struct store_io *io = &finder->survey->io;
    uint64_t end_ms = store_io_now_ms(io) + SHORT_SEARCH_MS;
    const struct walk_step *step;
    struct walk walk;
    bool has_seen_all = true;
    waiting_for("a search for the names of locked files");
    walk_begin(&walk, io, (struct vfs_path){.text = top},
               (struct walk_options){.detail = VFS_LIST_BRIEF});
    for (size_t entries = 0; (step = walk_next(&walk)) != NULL; entries++) {
        if (step->event == WALK_FILE)
            search_on_file(finder, top, step);
        if (step->failure != NULL && step->failure->error != -ENOENT)
            has_seen_all = false;
        entries += step->event == WALK_ENTER ? DIRECTORY_COST : 0;
        bool is_short = entries < SHORT_SEARCH_ENTRIES && store_io_now_ms(io) < end_ms;
        if (is_short ? finder->unknown + finder->unlinked == 0
                     : !is_unlimited || finder->unknown == 0)
            break;
    }
    walk_end(&walk);
    waiting_end();
    return has_seen_all && step == NULL && !store_io_failed(io);
}

void survey_find_paths(struct lock_survey *survey, const char *top)
{
    struct finder finder = {.survey = survey};
    const char *below = top != NULL ? top : "";
    MAP_VALUES (struct locked_file, file, &survey->files)
        if (file->row_count > 0)
            place_file(&finder, file, below);
    bool has_seen_all = finder.unknown + finder.unlinked > 0 && !store_io_failed(&survey->io) &&
                        search(&finder, below, top != NULL);
    MAP_VALUES (struct locked_file, file, &survey->files) {
        if (file->place == PLACE_UNKNOWN && has_seen_all)
            file->place = PLACE_UNLINKED;
        if (file->place == PLACE_UNLINKED && file->path == NULL && below[0] != '\0')
            file->place = PLACE_OUTSIDE;
    }
    if (store_io_failed(&survey->io))
        survey_note_gap(survey, "the paths could not be checked against the store");
    else if (finder.unknown > 0 && !has_seen_all)
        survey_note_gap(survey, "the paths of %zu locked files are unknown; %s", finder.unknown,
                        top != NULL ? "see toystore check"
                                    : "name a file, or a directory to search, such as /");
    map_free_with_values(&finder.paths);
}

/* ---- open files that keep garbage ---- */

/* Notes the path of the directory with this prefix, if one of `wanted` has it. Takes `path`. */
static void note_directory(struct finder *finder, struct map *wanted, struct slice prefix,
                           char *path)
{
    if (map_get(wanted, prefix) == NULL) {
        free(path);
        return;
    }
    map_remove(wanted, prefix);
    free(map_get(&finder->paths, prefix));
    map_put(&finder->paths, prefix, path);
}

static void try_directory(struct finder *finder, struct map *wanted, struct slice path)
{
    struct lookup lookup = {0};
    char *text = base_string(path);
    if (wanted->count > 0 && path.size > 0 &&
        lookup_run(finder->survey->client, LOOKUP_DIRECTORY, text, &lookup))
        note_directory(finder, wanted, slice_str(lookup.prefix), base_string(path));
    lookup_free(&lookup);
    free(text);
}

/* Only a directory that was renamed has a location record, and a deleter leaves no hints. */
static void search_directories(struct finder *finder, struct map *wanted)
{
    struct store_io *io = &finder->survey->io;
    uint64_t end_ms = store_io_now_ms(io) + SHORT_SEARCH_MS;
    const struct walk_step *step;
    struct walk walk;
    walk_begin(&walk, io, (struct vfs_path){.text = ""},
               (struct walk_options){.detail = VFS_LIST_BRIEF});
    for (size_t entries = 0; wanted->count > 0 && entries < SHORT_SEARCH_ENTRIES &&
                             store_io_now_ms(io) < end_ms && (step = walk_next(&walk)) != NULL;
         entries++) {
        if (step->event != WALK_ENTER || step->path[0] == '\0')
            continue;
        struct file_key prefix;
        dirs_key(&prefix, &step->entry->identity.file);
        note_directory(finder, wanted, file_key_slice(&prefix), path_join("", step->path));
        entries += DIRECTORY_COST;
    }
    walk_end(&walk);
}

static void find_kept_directories(struct finder *finder, const char *top)
{
    struct map wanted = {0}; /* a set of key prefixes */
    MAP_VALUES (const struct kept_file, kept, &finder->survey->kept) {
        struct slice prefix = key_parent_of(slice_str(kept->key));
        if (prefix.size > 0 && path_of_prefix(finder, prefix)[0] == '\0')
            map_put(&wanted, prefix, finder);
    }
    if (!store_io_failed(&finder->survey->io)) {
        try_directory(finder, &wanted, slice_str(top));
        try_directory(finder, &wanted, key_parent_of(slice_str(top)));
        if (wanted.count > 0)
            search_directories(finder, &wanted);
    }
    map_free(&wanted);
}

void survey_find_kept_paths(struct lock_survey *survey, const char *top)
{
    struct finder finder = {.survey = survey};
    find_kept_directories(&finder, top);
    MAP_VALUES (struct kept_file, kept, &survey->kept) {
        struct location found = locate(&finder, &kept->file, S_IFREG, slice_str(kept->key));
        if (found.path != NULL)
            kept->path = arena_string(&survey->arena, slice_str(found.path));
        if (!store_io_failed(&survey->io) && (found.error == 0 || found.error == -ENOENT))
            kept->is_unlinked = known_bool(found.error == -ENOENT);
        free(found.path);
    }
    if (survey->kept.count > 0 && store_io_failed(&survey->io))
        survey_note_gap(survey, "the paths could not be checked against the store");
    map_free_with_values(&finder.paths);
}
