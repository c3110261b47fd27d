/* torn_files: the marks of a new file that a power cut has torn before any fsync
 * (protocol/losses.md#torn-files). Pure.
 *
 * A version of a file record is *torn* if it has FLAG_UNSYNCED and KEY_TORN_FILES lists its file.
 * So is the missing record of such a file.
 * The list has the format of rules/lost_data_id_list.h, but is in the order of the additions. */
#ifndef TOYSTORE_RULES_TORN_FILES_H
#define TOYSTORE_RULES_TORN_FILES_H

#include "rules/key.h"
#include "rules/content_version.h"
#include "rules/lost_data_id_list.h"

#define KEY_TORN_FILES ".toystore/config/torn-files"

/* In the attributes of a file record: it has the file's first contents, which were published
 * without a sync, and for which no fsync has succeeded. A record without the flag may have been
 * fsynced, and never gets it later. The bit has another meaning for a directory; bits 28 to 30
 * belong to requests (rules/request_flags.h, rules/directory_delegation.h). */
#define FLAG_UNSYNCED (1U << 31)

/* Returns true if `later` is the version `earlier` after a node has emptied the file because a
 * power cut tore its unsynced contents. Unlike a truncation, that keeps the content version. */
static inline bool torn_is_emptied(const struct toystore_attributes *earlier,
                                   const struct toystore_attributes *later)
{
    return (earlier->flags & FLAG_UNSYNCED) != 0 && earlier->size > 0 && later->size == 0 &&
           content_version_of(earlier) == content_version_of(later);
}

/* Returns a file's id in KEY_TORN_FILES, the list of new files that a power cut has torn. */
static inline uint64_t torn_id(const struct op_id *file)
{
    char text[PART_KEY_SIZE_MAX];
    return lost_part_id(slice_public(key_part(text, KEY_FILES, file, NULL)));
}

#endif
