/* file_record: the value of .toystore/files/FILEID as bytes. Numbers are little-endian.
 *
 *     head     u8 format, u8 flags, u16 names, u32 extents, u32 pages, u32 patch bytes, and
 *              12+8 the inline version that the record was made from (none: zeroes)
 *     notes    only in an indexed record: u8 notes (bit 0: durable), u64 compaction offset
 *     names    u16 size, bytes: the keys that refer to the file. In formats 2 and 4 some are the
 *              keys of buckets (chunks/hard_link_overflow.h), each followed by a u32: how many
 *              names it has; bit 30: that may be wrong
 *     extents  u64 offset, u32 size, u32 start, 12+8 chunk, u32 chunk size, u64 checksum; a chunk
 *              of zeroes means the patch bytes, and `start` counts from their beginning
 *     pages    see wire/extent_page_format.h
 *     patch bytes, the last of which may be the
 *     tail     u64 stored bytes, extended attributes (store/xattr_list.h), u32 size of the tail
 *
 * Flags: bit 0: the names refer to the file, all but the last n, which are in doubt, and no other
 * name does; n is in bits 2 to 7. Without it all names are in doubt. Bit 1: there is a tail.
 * Versions of toystore that know no flags ignore them, take the tail for patch bytes that no extent
 * shows, and write neither. So extended attributes need a cluster in which all members know them.
 *
 * Where there are many extents, most of them are in pages. Formats 1 and 2 list every page; formats
 * 3 and 4 are *indexed*, and list the roots of trees. The extents of the record itself are newer,
 * and hide what a page has at the same place. Members that support only protocol 1 expect that
 * nothing is hidden. */
#ifndef TOYSTORE_FS_CHUNKS_FILE_RECORD_H
#define TOYSTORE_FS_CHUNKS_FILE_RECORD_H

#include "fs/core/chunks/extents.h"

#include "base/buf.h"
#include "wire/file_pieces.h"

enum { RECORD_EXTENTS_MAX = 64, RECORD_PAGES_MAX = FILE_PAGES_MAX };

/* A record as it stands in the store. Names, patches and extended attributes borrow from what it
 * was decoded from. Whoever puts a version over another keeps names, sure_count and xattrs of that
 * one. */
struct file_record {
    struct toystore_op made_from;
    struct slice *names;
    size_t name_count;
    size_t sure_count;       /* so many of the first names refer to the file; the others may
                                (chunks/hard_links.h) */
    struct file_page *pages; /* of the extent tree, then of the usage tree */
    size_t page_count, usage_page_count;
    bool is_indexed;
    bool is_durable; /* only if indexed: all chunks and pages were durable before it was put */
    uint64_t compaction_offset; /* likewise; see chunks/compaction.h */
    struct extents extents;     /* those of the record itself; owned */
    uint64_t stored;     /* bytes that all extents show, those of pages too; 0: not known. It is
                            written only with pages: without them the extents say it */
    struct slice xattrs; /* as store/xattr_list.h has them; empty: none */
};

/* Patches are the extents whose segment has no chunk name; their bytes must be in memory. */
void file_record_encode(struct buf *out, const struct file_record *record);
/* 0; -EBADMSG malformed, -EPROTO a newer format. On success file_record_free is owed. */
int file_record_decode(struct slice bytes, const struct toystore_op *file,
                       struct file_record *ret_record);
void file_record_free(struct file_record *record);

/* Returns the row of an extent. That of a patch has no chunk, and no meaningful start. */
struct file_extent file_extent_of(const struct extent *extent);

#endif
