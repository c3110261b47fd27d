/* Compares a tree with the directories of mirrors; see mirror_overlap.h. */
#include "client/trees/mirror_overlap.h"

#include "client/settings/mirror_sources.h"

#include <stdlib.h>

bool mirror_is_at_or_above(const char *path, uint32_t hash)
{
    char *above = base_string(slice_str(path));
    bool is_found = mirror_name_of(above).path == hash;
    while (!is_found && *above != '\0') {
        above[path_parent(above).size] = '\0';
        is_found = mirror_name_of(above).path == hash;
    }
    free(above);
    return is_found;
}

bool mirror_is_at_or_below(struct receivers *receivers, const char *path, uint32_t hash)
{
    struct reply source = {0};
    const char *recorded = map_get(&receivers->paths, slice_of(&hash, sizeof hash));
    if (recorded == NULL && mirror_source_read(receivers->io, hash, &source) == 0 &&
        source.text[0] != '\0')
        recorded = source.text;
    char *found = recorded == NULL ? receivers_search(receivers, hash, path) : NULL;
    bool contains = recorded != NULL ? path_is_within(recorded, path) : found != NULL;
    free(found);
    reply_clear(&source);
    return contains;
}

int mirror_require_settled(struct store_io *io, struct vfs_node *top)
{
    struct receivers receivers;
    char *path = vfs_node_path(top);
    bool overlaps = false;
    receivers_read(io, &receivers);
    for (size_t i = 0; i < receivers.application_count && !overlaps; i++)
        overlaps = mirror_is_at_or_above(path, receivers.applications[i].receiver) ||
                   mirror_is_at_or_below(&receivers, path, receivers.applications[i].receiver);
    int status = overlaps ? EXIT_NO : EXIT_DONE;
    if (overlaps)
        report_path(*path != '\0' ? path : "/",
                    "a mirror was being applied here, so files may be missing; use --at with a cut "
                    "that toystore history lists, or a snapshot from after that run");
    else if (receivers.outage.error < 0)
        status = client_complain("cannot check for mirrors", receivers.outage.why);
    receivers_free(&receivers);
    free(path);
    return status;
}
