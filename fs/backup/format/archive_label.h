/* What a backup records besides files: its place in a chain, and the quotas and classes of
 * directories. Both are JSON in pax comments, which other tar programs ignore (format.h). */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_ARCHIVE_LABEL_H
#define TOYSTORE_FS_BACKUP_FORMAT_ARCHIVE_LABEL_H

#include "base/buf.h"
#include "client/access/unsearchable_parent_dirs.h"
#include "fs/core/classes/storage_class_list.h"

enum {
    FOLLOWS_MAX = 64,
    /* Ids that stand for no archive of the chain. */
    FOLLOWS_NOTHING = 0,   /* no predecessor: the archive is a full backup */
    FOLLOWS_UNLABELLED = 1 /* the predecessor is from a release that wrote no labels */
};

/* The place of an archive in its chain. Numbers alone cannot express it: after a crash or a pipe,
 * the next archive is correct with and without the last one, and a copied index repeats numbers. */
struct chain_link {
    uint64_t chain;  /* random id of the backup chain; 0 if written without an index */
    uint64_t number; /* the archive's sequence number in the chain, from 1 */
    uint64_t id;     /* random id of this archive */
    /* Ids of the archives directly after which this one may be restored. */
    uint64_t follows[FOLLOWS_MAX];
    size_t follows_count;
};

/* A directory's own quota and class. All zeros: it has neither. */
struct directory_settings {
    uint64_t quota_bytes, quota_files;
    uint8_t class[CLASS_SETTINGS];
};

enum label_state {
    LABEL_NONE, /* the archive is from an earlier version or another program */
    LABEL_VALID,
    LABEL_MALFORMED,
    LABEL_BLANK /* no label and no members: an empty archive, or a zeroed backup */
};

struct label {
    enum label_state state;
    bool has_wrong_hash; /* true if the label does not match its own hash, and so is corrupt */
    struct chain_link link;
    /* When an archive of a chain was written, by the writer's clock; 0 before release 0.3.0. */
    int64_t written_us;
    bool whole_store; /* true if the archive's "./" is the root of a store */
    /* True if a checksum follows the end marker, provided that there are members. */
    bool has_checksum;
    /* True if quotas and classes are archived, so a directory without a pax comment has none. */
    bool has_settings;
    /* Quota and storage class of "./", including an inherited class. */
    struct directory_settings top;
    /* True if the label records the search permissions of the source's parent directories; never
     * for a whole store. */
    bool has_barriers;
    /* Search (x) permissions that restrict access to the backed-up directory: those of its parents,
     * and those plus its own. */
    struct barriers barriers_above, barriers_within;
};

bool chain_link_follows(const struct chain_link *link, uint64_t id);
/* Adds the archive `id` to the valid predecessors in link->follows. If there are too many, the
 * second oldest is dropped; the oldest is the only one that is known to exist. */
void chain_link_allow(struct chain_link *link, uint64_t id);
bool directory_settings_are_empty(const struct directory_settings *settings);

/* Appends an archive's place in its chain as JSON. No encoder in this file appends a NUL byte. */
void chain_link_encode(struct buf *out, const struct chain_link *link);
bool chain_link_decode(struct slice text, struct chain_link *ret);
void label_encode(struct buf *out, const struct label *label);
/* Decodes a backup's label from a pax comment. Leaves *ret alone for another program's comment. */
void label_decode(struct slice comment, struct label *ret);
void directory_settings_encode(struct buf *out, const struct directory_settings *settings);
/* Appends directory settings that no release can decode, so that releases before 0.3.0 fail on an
 * archive that they would restore wrongly; see BACKUP_NOTICE. */
void directory_settings_encode_unreadable(struct buf *out);
/* Decodes a directory's quota and storage class from a pax comment. Returns false if it is
 * malformed. Another program's comment means no settings. */
bool directory_settings_decode(struct slice comment, struct directory_settings *ret);

#endif
