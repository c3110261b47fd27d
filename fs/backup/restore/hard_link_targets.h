/* Finds, for each hard link in an archive, the member that has the data: the last one before the
 * link that has the target's name, or the origin of that one if it is a link too.
 *
 * Any file can be a target, so all names are sorted in the scratch space of the process. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_HARD_LINK_TARGETS_H
#define TOYSTORE_FS_BACKUP_RESTORE_HARD_LINK_TARGETS_H

#include "backup/format/tar_reader.h"
#include "base/scratch_map.h"
#include "base/external_sorter.h"

struct link_origins {
    struct sorter names; /* member paths and link targets of the archive being read */
    bool has_links;      /* true if the archive being read has a hard link */
    /* Archive number and a link's position -> position of the member with its data. */
    struct scratch_map origins;
};

void link_origins_init(struct link_origins *links);
void link_origins_free(struct link_origins *links);
/* Records a tar member for resolving hard links. Call link_origins_end_archive() after the last. */
void link_origins_note(struct link_origins *links, const struct member *member);
void link_origins_end_archive(struct link_origins *links, uint64_t file);
/* Replaces *number, the position of a hard link in archive `file`, by that of the member with its
 * data. Returns false if the archive has no such member. */
bool link_origins_find(struct link_origins *links, uint64_t file, uint64_t *number);

#endif
