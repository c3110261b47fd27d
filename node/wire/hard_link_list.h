/* hard_link_list: the hard links that a file record lists. This module decides which names must be
 * read to check that they still refer to the file, and encodes the record with those that do. A
 * name is *sure* if it needs no check, and otherwise *in doubt*. The callers do the reads and puts
 * (fs/core/chunks/hard_links.c, fs/core/chunks/burial.c). */
#ifndef TOYSTORE_WIRE_HARD_LINK_LIST_H
#define TOYSTORE_WIRE_HARD_LINK_LIST_H

#include "wire/file_pieces.h"

enum {
    FILE_NAMES_SIZE_MAX = 256 * 1024, /* bytes of all names: the record must fit into a value */
    /* A name that follows its record by more than this is *late*: a repair may have linked the
     * file into lost+found meanwhile, where it may have been deleted. */
    FILE_NAME_LATE_MS = 5000
};

/* The result of checking whether a name listed in a file record still refers to the file. */
enum file_name_found {
    NAME_TRUSTED, /* the name certainly refers to the file, and was not read */
    NAME_DOUBTED, /* the name is in doubt, and must be read */
    NAME_READING, /* a read of the name is in flight */
    NAME_REFERS,
    NAME_INLINE, /* the name still has the inline file that is being promoted; the record stays */
    NAME_GONE,   /* the name's entry does not refer to the file */
    NAME_UNKNOWN /* the read of the name was inconclusive */
};

/* A bucket is an overflow list of the file's names, and is itself listed as one of its names. The
 * record stores the number of the bucket's names after its key. */
enum { FILE_BUCKET_COUNT_SIZE = 4, FILE_BUCKET_CHANGED = 1 << 30 };

struct file_name {
    struct slice key;
    /* For an overflow list of hard links (bucket), the number of its confirmed names; otherwise
     * 1. */
    uint32_t links;
    /* True if this overflow list of hard links changed since its names were counted. */
    bool changed;
    bool sure; /* true if the name certainly refers to the file: no link or unlink is in progress */
    enum file_name_found found;
    /* Version of the directory entry found when this name was read; zero if none. */
    struct toystore_op shown;
};

struct file_names {
    struct file_name *items; /* array in the arena; the keys borrow from the record */
    size_t count;
    /* Number of names dropped from the record; they follow the first `count` items. */
    size_t forgotten;
    /* True if even unlinking the only name updates this list, as in an overflow list of hard links;
     * a file record is left unchanged then. */
    bool told;
};

bool file_name_is_bucket(struct slice key);

/* Decodes a record's names, with space for two more. Returns 0 or an error of
 * file_pieces_open(). */
int file_names_open(struct arena *arena, struct slice record, struct file_names *ret);
struct file_name *file_names_find(const struct file_names *names, struct slice key);
/* Adds a name (a hard link) to the list, marked as in doubt: it must be read to check that it
 * refers to the file. If the file had one name, that one is now in doubt too. Call this at most
 * twice per list. Returns -EMLINK if there are too many names. */
int file_names_add(struct file_names *names, struct slice key);

/* Returns the next hard link whose entry must be read to check that it still refers to the file, or
 * NULL if there is none now. All names in doubt come first, and may be read concurrently. The
 * others are read one at a time, until one refers to the file. The check is complete when this
 * returns NULL and no read is pending. */
struct file_name *file_names_next(const struct file_names *names);
/* Returns a name whose read is pending, or NULL if there is none. */
struct file_name *file_names_pending(const struct file_names *names);
/* Records in name->found and name->shown whether the directory entry that was read, `result`, still
 * refers to `file`, and its version. */
void file_name_set_result(struct file_name *name, const struct toystore_result *result,
                          const struct toystore_op *file);
/* Returns the number of names that may refer to the file, including those that could not be
 * read. */
size_t file_names_count(const struct file_names *names);
/* Like file_names_count(), including the names in overflow lists (buckets). Use it for st_nlink,
 * never to decide whether to delete. */
size_t file_names_links(const struct file_names *names);
/* Updates a file's list of hard links after their entries were read, and returns whether the file
 * record must be put. Drops `gone` if it does not refer to the file. `quiet` means that no link or
 * unlink of a listed name can be in progress: then all names that do not refer to the file are
 * dropped, and those that do are marked as needing no check. If no name refers to the file, all are
 * dropped. */
bool file_names_reconcile(struct file_names *names, struct slice gone, bool quiet);

/* Returns a file record's flags for `count` hard links, of which `sure_count` certainly refer to
 * the file. */
unsigned file_names_flags(size_t count, size_t sure_count);
/* Encodes `record` with its names replaced by `names`, first those that certainly refer to the
 * file. */
void file_names_encode(struct buf *out, struct slice record, const struct file_names *names);
/* Encodes the record of an empty file that has the one name `key`. */
void file_names_encode_empty(struct buf *out, struct slice key);

#endif
