/* open_files: the records by which open files keep their chunks (PROTOCOL 28). Their values are
 * `open_list` and `garbage_list` of wire/messages.def. */
#ifndef TOYSTORE_RULES_OPEN_FILES_H
#define TOYSTORE_RULES_OPEN_FILES_H

#include "rules/content_version.h"
#include "rules/key.h"

/* Followed by op_text() of a session and a number: a part of that session's open files. */
#define KEY_OPEN_LISTS KEY_RECLAIM "open/"
/* Followed by op_text() of an op of its writer: garbage that is left to the storage nodes. */
#define KEY_GARBAGE_LISTS KEY_RECLAIM "garbage/"
/* An empty record, of which only the version matters. */
#define KEY_RECLAIM_SIGNAL KEY_RECLAIM "signal"

/* The values of open_item.version beyond the content versions. */
enum {
    OPEN_NO_VERSION = CONTENT_VERSION_MASK, /* the file keeps changing */
    OPEN_EVERY_VERSION                      /* its reader cannot continue with another version */
};

/* The content versions of a file whose replacement has left some garbage. They are consecutive. */
struct replaced_versions {
    uint32_t first;
    uint32_t count; /* 0: the file was deleted, or the versions are unknown */
};

static inline uint32_t content_version_distance(uint32_t from, uint32_t to)
{
    return (to + CONTENT_VERSION_MASK - from % CONTENT_VERSION_MASK) % CONTENT_VERSION_MASK;
}

/* Returns true if an open_item with this `version` keeps the garbage of its file. */
static inline bool open_item_keeps(uint32_t version, struct replaced_versions replaced)
{
    if (replaced.count == 0 || version >= OPEN_EVERY_VERSION)
        return true;
    return version != OPEN_NO_VERSION &&
           content_version_distance(replaced.first, version) < replaced.count;
}

#endif
