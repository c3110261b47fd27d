/* deletion_journal_entry: a journal entry that lets another process finish the deletion of a file
 * that has a file record, or delete one that never got its first name. Pure.
 *
 * A note is only a hint: the record and its names are read again before anything is deleted. It is
 * a sequence of MessagePack values, and notes are stored one after another. */
#ifndef TOYSTORE_FS_VFS_DELETION_JOURNAL_ENTRY_H
#define TOYSTORE_FS_VFS_DELETION_JOURNAL_ENTRY_H

#include "fs/core/chunks/chunk_id_list.h"
#include "wire/cursor.h"

struct cleanup_note {
    struct toystore_op file;
    struct slice key; /* store key of the name that is being removed; empty for any name */
    /* The file's chunks and extent pages. Once its file record is deleted, only this note lists
     * them. */
    struct piece_list pieces;
    struct slice record; /* the file record's value, if its chunks and pages are too many to list */
};

void cleanup_note_encode(const struct cleanup_note *note, struct buf *out);
/* Decodes the next journaled file deletion; its slices borrow from `cursor`. After true, the caller
 * frees ret->pieces. Returns false at the end, or with cursor->bad set if malformed. */
bool cleanup_note_next(struct cursor *cursor, struct cleanup_note *ret);

#endif
