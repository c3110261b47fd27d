/* file_pieces: a file record's value as bytes (fs/core/chunks/file_record.h has the format): which
 * pieces of which chunks make the content. For readers; nothing is allocated, all borrows from the
 * bytes. */
#ifndef TOYSTORE_WIRE_FILE_PIECES_H
#define TOYSTORE_WIRE_FILE_PIECES_H

#include "wire/extent_page_format.h"

/* Then FILEID, with the number of a bucket in its first byte: where the file has more names. */
#define FILE_BUCKETS ".toystore/names/"

enum {
    FILE_RECORD_FORMAT = 1,
    FILE_RECORD_BUCKETS = 2, /* the same with buckets among the names */
    FILE_RECORD_INDEXED = 3, /* with trees of pages, and notes (PROTOCOL_PAGE_TREES) */
    FILE_RECORD_INDEXED_BUCKETS = 4,
    FILE_NAMES_MAX = 1000, /* of one list */
    FILE_BUCKETS_MAX = 128,
    FILE_PAGES_MAX = 4096,
    FILE_TAIL_SIZE = 12, /* without extended attributes */
    FILE_XATTRS_MAX =
        64 * 1024 /* bytes of extended attributes, as fs/core/store/xattr_list.h writes them */
};

/* The record's flags. An older version writes 0 and ignores what it reads. */
enum {
    FILE_FLAG_SURE = 1,   /* the names that are not in doubt refer to the file, and no others do */
    FILE_FLAG_TAIL = 2,   /* the patch bytes end with a tail that no extent refers to */
    FILE_DOUBT_SHIFT = 2, /* with FILE_FLAG_SURE: so many of the last names are in doubt */
    FILE_DOUBT_MAX = 63
};

/* The notes of an indexed record. */
enum { FILE_NOTE_DURABLE = 1 /* all its chunks and pages were durable before it was put */ };

struct file_pieces {
    struct op_id made_from; /* the inline version that the record was made from */
    uint32_t name_count, page_count;
    bool is_indexed; /* its page rows are those of an index page: extent tree, then usage tree */
    uint32_t usage_page_count; /* the last of `page_count`; 0: it has no usage tree */
    unsigned notes;
    uint64_t compaction_offset; /* where the next search for sparse chunks begins */
    bool buckets;               /* some names are buckets (wire/hard_link_list.h) */
    uint32_t sure_count;        /* so many of the first names are not in doubt */
    struct slice names, extents, pages, patches; /* rows; patches: without the tail */
    uint64_t stored;     /* bytes that all extents show, as the tail has it; 0: it does not say */
    struct slice xattrs; /* the extended attributes, or nothing */
};

/* 0; -EBADMSG malformed, -EPROTO a newer format. */
int file_pieces_open(struct slice bytes, struct file_pieces *ret);
/* The first of a row of names, which then begins behind it. 0 or -EBADMSG. */
int file_name_take(struct slice *names, struct slice *ret);
/* Decodes the row of a page that the record itself refers to. It may be an index page. */
void file_page_at(const struct file_pieces *pieces, uint32_t index, struct file_page *ret);
/* Returns true if the record's own extents cover all of `extent`, which is from a page. `rows` has
 * those that may, and is advanced for the later extents of the page. */
bool file_extent_is_hidden(const struct file_pieces *pieces, struct slice *rows,
                           const struct file_extent *extent);

/* Returns the first byte of a record. */
uint8_t file_record_format(bool is_indexed, bool has_buckets);
/* Appends the valid `record` with other rows of extents and pages. */
void file_pieces_replace(struct buf *out, struct slice record, struct slice extents,
                         struct slice pages);
/* Removes the notes, if any, from the valid record in `record`. */
void file_pieces_clear_notes(struct buf *record);

#endif
