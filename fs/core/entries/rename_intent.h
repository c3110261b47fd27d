/* rename_intent: intent records ("marks") for renames that take several puts: directory renames,
 * and exchanges of two names. protocol/directory-rename.md#steps has the rules.
 *
 * During such a rename, each name holds an intent record with its old entry and its final entry,
 * flagged so that it is not mistaken for either. A reader that finds one waits briefly. If the
 * record remains because the renaming mount has died, the reader cleans it up. No code above
 * entries/dentry_read.c therefore sees an intent record. */
#ifndef TOYSTORE_FS_ENTRIES_RENAME_INTENT_H
#define TOYSTORE_FS_ENTRIES_RENAME_INTENT_H

#include "fs/core/entries/dir_key_prefix.h"

#include "rules/rename_intent.h"

/* A copy of a directory entry, to be put at its name or another one. Kind TOMBSTONE: no entry. */
struct saved_entry {
    enum toystore_kind kind;
    struct toystore_attributes attributes;
    /* the entry's value, and its rename metadata or extended attributes (seen.extra); owned */
    struct blob *value, *extra;
};

/* Copies the entry `seen` at `key`. The copy of a directory states the prefix of its entries, so it
 * is valid under any name. */
void saved_entry_init(struct saved_entry *ret, const struct seen *seen, struct slice key);
void standing_free(struct saved_entry *standing);

/* The intent record at one of the two names. */
struct rename_intent {
    enum moving_state state;
    struct toystore_op move; /* op id that identifies this rename attempt */
    struct slice other;      /* key of the rename's other name */
    /* in the commit record (MOVING_DONE): version of this rename's intent record at the new name */
    struct toystore_op claim;
    const struct saved_entry *here, *comes;
    /* true if the record is not synced, because no other step needs it after a power cut */
    bool may_be_lost;
};

/* Puts the intent record `mark` at `key`, or the entry `standing` if `mark` is NULL. The put is
 * conditional on the versions in `over`, or on absence if there are none. If `session` is given,
 * the put is rejected once that session has ended.
 *
 * The two names may have different replicas, so a power cut could keep a step and undo the one
 * before it. The put is therefore durable, unless it deletes the name. */
void rename_intent_put(struct fs *fs, struct slice key, const struct rename_intent *mark,
                       const struct saved_entry *standing, const struct match *over,
                       const struct toystore_op *session, toystore_done_fn *done, void *arg);

/* Waits until no rename is in progress at `key`. Completes or undoes an abandoned one. */
void rename_intent_wait(struct fs *fs, struct slice key, void (*done)(void *arg, int error),
                        void *arg);
/* Resolves the intent record at `key` by completing or undoing its rename. Unlike
 * rename_intent_wait(), it does not wait for this mount's own cleanup, so the renaming operation
 * can use it. */
void rename_intent_clean_up(struct fs *fs, struct slice key, void (*done)(void *arg, int error),
                            void *arg);

/* ---- directory location records (entries/renamed_dir_location.c) ---- */
/* Receives a directory's recorded key, and the version `said` of its location record; both are
 * borrowed. The key is empty if the directory was never renamed. */
typedef void dir_location_done_fn(void *arg, int error, struct slice key,
                                  const struct toystore_op *said);
void dir_location_read(struct fs *fs, const struct toystore_op *file, dir_location_done_fn *done,
                       void *arg);
/* Stores `key` as the current name in the location record of the directory `file`, but only while
 * the entry at `key` has the version `claim`, so that an earlier rename cannot overwrite the
 * location from a later one. */
void dir_location_update(struct fs *fs, const struct toystore_op *file, struct slice key,
                         const struct toystore_op *claim, void (*done)(void *arg, int error),
                         void *arg);
/* Stores `key` as the current name in the location record of the directory `file`, if that record
 * has the version `said` (none: no record). -EEXIST: the record has changed. */
void dir_location_write(struct fs *fs, const struct toystore_op *file, struct slice key,
                        const struct toystore_op *said, void (*done)(void *arg, int error),
                        void *arg);
/* Deletes the location record of a removed directory, in the background. */
void dir_location_delete(struct fs *fs, const struct toystore_op *file);

#endif
