/* Matches the paths of a data loss with those that a copy would remove; see
 * lost_or_deleted_paths.h. */
#include "client/losses/lost_or_deleted_paths.h"

#include "client/spill_file.h"
#include "tree/paths.h"
#include "rules/key.h"

#include <stdlib.h>

/* The paths and file names that occur both in a data loss and among a copy's removals. */
struct overlap {
    struct map paths; /* set of the removed paths that are at or above a lost path */
    struct map names; /* set of the base names common to lost and removed paths */
};

static struct slice last_component(const char *path)
{
    return slice_str(path_last_name(path));
}

void removals_add(struct removals *removals, const char *path, bool may_be_linked)
{
    char *whole = path_join(removals->directory, path);
    uint32_t size = (uint32_t)strlen(whole) + 1;
    scratch_append(spill_space(), &removals->paths, &size, sizeof size);
    scratch_append(spill_space(), &removals->paths, whole, size);
    removals->count++;
    removals->has_hard_link |= may_be_linked;
    free(whole);
}

bool removals_are_empty(const struct removals *removals)
{
    return removals->count == 0 && !removals->has_buckets && !removals->is_whole_copy;
}

void removals_free(struct removals *removals)
{
    scratch_array_free(spill_space(), &removals->paths);
}

static void overlap_free(struct overlap *overlap)
{
    map_free(&overlap->paths);
    map_free(&overlap->names);
}

/* Returns true if the first `size` bytes of `path` are that path or a directory above it. */
static bool ends_component(const char *path, size_t size)
{
    return size == 0 || path[size] == '\0' || path[size] == '/';
}

/* Finds the removals that match a lost path, one of its ancestors, or its last component. */
static void find_overlap(const struct loss *loss, const struct removals *removals,
                         struct overlap *ret)
{
    struct scratch *space = spill_space();
    struct overlap lost = {0};
    struct buf removed = {0};
    for (const char *path = NULL; (path = loss_next_path(loss, path)) != NULL;) {
        map_put(&lost.names, last_component(path), ret);
        for (size_t size = 0, length = strlen(path); size <= length; size++)
            if (ends_component(path, size))
                map_put(&lost.paths, slice_of(path, size), ret);
    }
    for (uint64_t at = 0; at < removals->paths.size; at += sizeof(uint32_t) + removed.size) {
        uint32_t size;
        scratch_read(space, &removals->paths, at, &size, sizeof size);
        const char *path = (const char *)scratch_read_buf(space, &removals->paths, at + sizeof size,
                                                          size, &removed)
                               .data;
        if (space->error < 0)
            break;
        if (map_get(&lost.paths, slice_str(path)) != NULL)
            map_put(&ret->paths, slice_str(path), ret);
        if (map_get(&lost.names, last_component(path)) != NULL)
            map_put(&ret->names, last_component(path), ret);
    }
    buf_free(&removed);
    overlap_free(&lost);
}

/* Returns true unless the data loss affects only snapshots. */
static bool concerns_current_files(const struct loss *loss)
{
    return strcmp(loss->cause, loss_cause_word(LOSS_SNAPSHOT)) != 0;
}

/* A rolled-back node lists only the files that it has seen conflict, so others may be affected. */
bool loss_is_unnamed(const struct loss *loss)
{
    return strcmp(loss->cause, loss_cause_word(LOSS_OUTDATED)) == 0 ||
           (concerns_current_files(loss) && loss_next_path(loss, NULL) == NULL);
}

/* Returns true if a lost "path" is really an internal key, whose path could not be determined. */
static bool is_unresolved(const char *path)
{
    struct slice key = slice_str(path);
    return key_has_prefix(key, KEY_DIRS) || key_has_prefix(key, KEY_FILES) ||
           key_has_prefix(key, KEY_CHUNKS) || key_has_prefix(key, KEY_PAGES);
}

/* Returns true if `path` is a setting or an object version, whose loss removes no file name. */
static bool takes_no_name(const char *path)
{
    return path_is_within(path, KEY_RESERVED) || strstr(path, "?versionId=") != NULL ||
           slice_equal(last_component(path), slice_str("?versions"));
}

static bool is_at_or_below_removal(const struct overlap *overlap, const char *path)
{
    size_t length = strlen(path);
    for (size_t size = 0; size <= length; size++)
        if (ends_component(path, size) && map_get(&overlap->paths, slice_of(path, size)) != NULL)
            return true;
    return false;
}

/* Returns true if a lost path outside the copied directory may explain a removal inside it: through
 * a hard link, or because its parent has been moved there since the loss. */
static bool outside_path_may_explain(const char *path, const struct removals *removals,
                                     const struct overlap *overlap, path_probe_fn *probe, void *arg)
{
    if (removals->has_hard_link && probe(arg, path) == PATH_IS_MISSING_OR_UNREADABLE)
        return true;
    if (map_get(&overlap->names, last_component(path)) == NULL)
        return false;
    char *parent = base_string(path_parent(path));
    bool has_moved = probe(arg, parent) != PATH_IS_DIRECTORY;
    free(parent);
    return has_moved;
}

static bool path_may_explain(const char *path, const struct removals *removals,
                             const struct overlap *overlap, path_probe_fn *probe, void *arg)
{
    if (removals->is_whole_copy || is_unresolved(path) || is_at_or_below_removal(overlap, path))
        return true;
    if (removals->count == 0 || takes_no_name(path))
        return false;
    if (!path_is_within(path, removals->directory) && !path_is_within(removals->directory, path))
        return outside_path_may_explain(path, removals, overlap, probe, arg);
    /* The copy may have a missing file under any earlier name. A directory may be a new one that a
     * later write has created in place of the lost one. */
    return probe(arg, path) != PATH_IS_FILE;
}

bool loss_may_explain(const struct loss *loss, const struct removals *removals,
                      path_probe_fn *probe, void *arg, const char **ret_path)
{
    struct overlap overlap = {0};
    uint64_t listed = 0;
    *ret_path = NULL;
    if (removals_are_empty(removals) || !concerns_current_files(loss))
        return false;
    find_overlap(loss, removals, &overlap);
    for (; (*ret_path = loss_next_path(loss, *ret_path)) != NULL; listed++)
        if (spill_space()->error < 0 || path_may_explain(*ret_path, removals, &overlap, probe, arg))
            break;
    overlap_free(&overlap);
    return *ret_path != NULL || loss_is_unnamed(loss) || listed < loss->count;
}
