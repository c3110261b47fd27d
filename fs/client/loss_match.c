/* loss_match: see loss_match.h. */
#include "client/loss_match.h"

#include "tree/paths.h"
#include "rules/key.h"

#include <stdlib.h>

static struct slice last_component(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slice_str(slash != NULL ? slash + 1 : path);
}

void removals_add(struct removals *removals, const char *path, bool may_be_linked)
{
    char *whole = *path != '\0' ? path_join(removals->directory, path)
                                : base_string(slice_str(removals->directory));
    map_put(&removals->paths, slice_str(whole), removals);
    map_put(&removals->names, last_component(whole), removals);
    removals->has_hard_link |= may_be_linked;
    free(whole);
}

bool removals_are_empty(const struct removals *removals)
{
    return removals->paths.count == 0 && !removals->has_buckets && !removals->is_whole_copy;
}

void removals_free(struct removals *removals)
{
    map_free(&removals->paths);
    map_free(&removals->names);
}

/* A loss in snapshots has left the current files intact. */
static bool concerns_current_files(const struct loss *loss)
{
    return strcmp(loss->cause, loss_cause_word(LOSS_SNAPSHOT)) != 0;
}

/* A node that was set back lists only the files whose versions it has seen conflict. */
bool loss_is_unnamed(const struct loss *loss)
{
    return strcmp(loss->cause, loss_cause_word(LOSS_OUTDATED)) == 0 ||
           (concerns_current_files(loss) && loss_next_path(loss, NULL) == NULL);
}

/* Returns true for the key of a name or file whose path the finder could not determine. */
static bool is_unresolved(const char *path)
{
    struct slice key = slice_str(path);
    return key_has_prefix(key, KEY_DIRS) || key_has_prefix(key, KEY_FILES) ||
           key_has_prefix(key, KEY_CHUNKS) || key_has_prefix(key, KEY_PAGES);
}

/* Settings have no names in the tree. A version whose data is lost stays listed in its bucket. */
static bool takes_no_name(const char *path)
{
    return path_is_within(path, KEY_RESERVED) || strstr(path, "?versionId=") != NULL ||
           slice_equal(last_component(path), slice_str("?versions"));
}

static bool is_at_or_below_removal(const struct removals *removals, const char *path)
{
    size_t length = strlen(path);
    for (size_t size = 0; size <= length; size++)
        if ((size == 0 || size == length || path[size] == '/') &&
            map_get(&removals->paths, slice_of(path, size)) != NULL)
            return true;
    return false;
}

/* A lost file record takes all hard links of the file, but only one of them is listed. And the
 * directory of a path may have been moved into the copied one since the loss. */
static bool outside_path_may_explain(const char *path, const struct removals *removals,
                                     path_probe_fn *probe, void *arg)
{
    if (removals->has_hard_link && probe(arg, path) == PATH_IS_MISSING_OR_UNREADABLE)
        return true;
    if (map_get(&removals->names, last_component(path)) == NULL)
        return false;
    char *parent = base_string(path_parent(path));
    bool has_moved = probe(arg, parent) != PATH_IS_DIRECTORY;
    free(parent);
    return has_moved;
}

static bool path_may_explain(const char *path, const struct removals *removals,
                             path_probe_fn *probe, void *arg)
{
    if (removals->is_whole_copy || is_unresolved(path) || is_at_or_below_removal(removals, path))
        return true;
    if (removals->paths.count == 0 || takes_no_name(path))
        return false;
    if (!path_is_within(path, removals->directory) && !path_is_within(removals->directory, path))
        return outside_path_may_explain(path, removals, probe, arg);
    /* The copy may have a missing file under any earlier name. A directory may be a new one that a
     * later write has created in place of the lost one. */
    return probe(arg, path) != PATH_IS_FILE;
}

bool loss_may_explain(const struct loss *loss, const struct removals *removals,
                      path_probe_fn *probe, void *arg, const char **ret_path)
{
    uint64_t listed = 0;
    *ret_path = NULL;
    if (removals_are_empty(removals) || !concerns_current_files(loss))
        return false;
    for (; (*ret_path = loss_next_path(loss, *ret_path)) != NULL; listed++)
        if (path_may_explain(*ret_path, removals, probe, arg))
            return true;
    return loss_is_unnamed(loss) || listed < loss->count;
}
