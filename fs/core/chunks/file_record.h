/* file_record: the value of .toystore/files/FILEID as bytes (format 1 or 2), and its pages.
 *
 *     u8 format       u8 flags   u16 names   u32 extents   u32 pages   u32 patch bytes
 *     12+8 bytes      the inline version that the record was made from (none: zeroes)
 *     names           u16 size, bytes: the keys that refer to the file. Format 2: some are the keys
 * of buckets (chunks/link_buckets.h), each with a u32 behind it: how many names it has; bit 30:
 * that may be wrong extents         u64 offset, u32 size, u32 start, 12+8 chunk, u32 chunk size,
 * u64 checksum; a chunk of zeroes means the patch bytes, `start` counted from their begin pages
 * 12+8 page, u32 extents in it, u64 checksum of the page patch bytes     the last of them may be
 * the tail: tail            u64 stored bytes, extended attributes (store/xattr_list.h), u32 size of
 * the tail
 *
 * Flags: bit 0: the names refer to the file, all but the last n, which are in doubt, and no other
 * name does; n is in bits 2 to 7. Without it all names are in doubt. Bit 1: there is a tail.
 * Versions of toystore that know no flags ignore them, take the tail for patch bytes that no extent
 * shows, and write neither. So extended attributes need a cluster in which all members know them.
 *
 * Numbers are little-endian. Where there are many extents, most of them stand in immutable pages of
 * up to 2,048, each a plain row of extents of chunks, in order. Those of the record itself are
 * newer: they hide what a page has at the same place, and the next versions name the same pages,
 * until some are written anew. Members that speak protocol 1 alone expect that nothing is hidden.
 */
#ifndef TOYSTORE_FS_CHUNKS_FILE_RECORD_H
#define TOYSTORE_FS_CHUNKS_FILE_RECORD_H

#include "fs/core/chunks/extents.h"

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

/* A record as it stands in the store. Names, patches and extended attributes borrow from what it
 * was decoded from. Whoever puts a version over another keeps names, sure_count and xattrs of that
 * one. */
struct file_record {
    struct toystore_op made_from;
    struct slice *names;
    size_t name_count;
    size_t sure_count; /* so many of the first names refer to the file; the others may
                          (chunks/links.h) */
    struct page_name *pages;
    size_t page_count;
    struct extents extents; /* those of the record itself; owned */
    uint64_t stored;        /* bytes that all extents show, those of pages too; 0: not known. It is
                               written only with pages: without them the extents say it */
    struct slice xattrs;    /* as store/xattr_list.h has them; empty: none */
};

/* Patches are the extents whose segment has no chunk name; their bytes must be in memory. */
void file_record_encode(struct buf *out, const struct file_record *record);
/* 0; -EBADMSG malformed, -EPROTO a newer format. On success file_record_free is owed. */
int file_record_decode(struct slice bytes, const struct toystore_op *file,
                       struct file_record *ret_record);
void file_record_free(struct file_record *record);

void page_encode(struct buf *out, const struct extent *extents, size_t count);
/* Appends what the page holds to `extents`: 0 or -EBADMSG. */
int page_decode(struct slice bytes, const struct toystore_op *file, struct extents *extents);

#endif
