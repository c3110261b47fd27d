/* open_files: the records by which open files keep their chunks
 * (protocol/open-files.md#announcing). Their values are `open_list` and `garbage_list` of
 * wire/messages.def. */
#ifndef TOYSTORE_RULES_OPEN_FILES_H
#define TOYSTORE_RULES_OPEN_FILES_H

#include "rules/content_version.h"
#include "rules/key.h"

/* Key prefix of the records that list a session's open files. op_text() of the session and a part
 * number follows. */
#define KEY_OPEN_LISTS KEY_RECLAIM "open/"
/* Key prefix of the lists of garbage that is left to the storage nodes. op_text() of one of the
 * writer's op ids follows. */
#define KEY_GARBAGE_LISTS KEY_RECLAIM "garbage/"
/* Key of an empty record whose version changes to signal reclamation
 * (protocol/open-files.md#reclaiming). */
#define KEY_RECLAIM_SIGNAL KEY_RECLAIM "signal"

/* The values of open_item.version beyond the content versions. */
enum {
    OPEN_NO_VERSION = CONTENT_VERSION_MASK, /* the file keeps changing */
    OPEN_EVERY_VERSION /* the reader cannot switch versions, so all the file's garbage is kept */
};

/* A range of consecutive content versions of a file, whose replacement has left garbage. */
struct replaced_versions {
    uint32_t first;
    uint32_t count; /* number of versions; 0 if the file was deleted, or they are unknown */
};

static inline uint32_t content_version_distance(uint32_t from, uint32_t to)
{
    return (to + CONTENT_VERSION_MASK - from % CONTENT_VERSION_MASK) % CONTENT_VERSION_MASK;
}

/* Returns true if a file that is open at the content version `version` (open_item.version) may
 * still need the chunks that the versions `replaced` left as garbage. */
static inline bool open_item_keeps(uint32_t version, struct replaced_versions replaced)
{
    if (replaced.count == 0 || version >= OPEN_EVERY_VERSION)
        return true;
    return version != OPEN_NO_VERSION &&
           content_version_distance(replaced.first, version) < replaced.count;
}

#endif
