/* file_record: encodes and decodes the value of .toystore/files/FILEID (format 1 or 2), and its
 * extent pages. Numbers are little-endian.
 *
 *   header       u8 format, u8 flags, u16 names, u32 extents, u32 pages, u32 patch bytes
 *   made from    12+8 bytes: the inline version that the record was made from (none: zeroes)
 *   names        u16 size, bytes: the keys that refer to the file. In format 2, some are keys of
 *                buckets (chunks/link_buckets.h), each followed by a u32: the bucket's number of
 *                names, with bit 30 set if that number may be wrong
 *   extents      u64 offset, u32 size, u32 start, 12+8 chunk, u32 chunk size, u64 checksum. A
 *                chunk of zeroes means the patch bytes, and `start` is an offset into them
 *   pages        12+8 page, u32 number of extents, u64 checksum of the page
 *   patch bytes  file data stored in the record; they may end with the tail
 *   tail         u64 stored bytes, extended attributes (store/xattr_list.h), u32 size of the tail
 *
 * Flag bit 0: the last n names are in doubt, all others refer to the file, and no unlisted name
 * does; n is in bits 2 to 7. Without bit 0, all names are in doubt. Bit 1: there is a tail.
 * Versions of toystore without flags ignore them, treat the tail as unused patch bytes, and write
 * neither. So extended attributes need a cluster in which all members support them.
 *
 * A file with many extents stores most of them in immutable pages, each a sorted array of up to
 * 2,048 extents of chunks. The record's own extents are newer, and override a page at the same
 * offsets. Later versions refer to the same pages until some are rewritten. Members that support
 * only protocol 1 expect that no extent is overridden. */
#ifndef TOYSTORE_FS_CHUNKS_FILE_RECORD_H
#define TOYSTORE_FS_CHUNKS_FILE_RECORD_H

#include "chunks/extents.h"

#include "base/buf.h"
#include "wire/file_pieces.h"

enum {
    RECORD_EXTENTS_MAX = 64,
    PAGE_EXTENTS_MAX = FILE_PAGE_EXTENTS_MAX,
    RECORD_PAGES_MAX = FILE_PAGES_MAX,
    RECORD_NAMES_MAX = FILE_NAMES_MAX,
    EXTENT_SIZE = FILE_EXTENT_SIZE
};

struct page_name {
    struct toystore_op page;
    uint32_t extents;
    uint64_t checksum;
};

/* A decoded file record. Names, patches and extended attributes borrow from the encoded bytes. A
 * writer that replaces a version must carry over its names, sure_count and xattrs. */
struct file_record {
    struct toystore_op made_from;
    struct slice *names;
    size_t name_count;
    size_t sure_count; /* the first names that certainly refer to the file (chunks/links.h) */
    struct page_name *pages;
    size_t page_count;
    struct extents extents; /* those of the record itself; owned */
    uint64_t stored;        /* bytes that all extents show, those of pages too; 0: not known. It is
                               written only with pages: without them the extents say it */
    struct slice xattrs;    /* as store/xattr_list.h has them; empty: none */
};

/* Appends the encoded file record to `out`. An extent whose segment has no chunk id (a patch) is
 * stored in the record itself, so its bytes must be in memory. */
void file_record_encode(struct buf *out, const struct file_record *record);
/* Decodes the file record of `file` from `bytes`. On success returns 0, and the caller must call
 * file_record_free(). Errors: -EBADMSG if it is malformed; -EPROTO for a newer format. */
int file_record_decode(struct slice bytes, const struct toystore_op *file,
                       struct file_record *ret_record);
void file_record_free(struct file_record *record);

void page_encode(struct buf *out, const struct extent *extents, size_t count);
/* Decodes an extent page, and appends its extents to `extents`. Returns 0 or -EBADMSG. */
int page_decode(struct slice bytes, const struct toystore_op *file, struct extents *extents);

#endif
