/* file_prefetch: prefetches the next files of a directory for a program that opens one after the
 * other, as tar, grep -r and a comparison by rsync do. Each open would otherwise wait for a quorum
 * read. The results go into the node's lease cache (store/metadata_prefetch.h), so a wrong guess or
 * an outdated listing costs only requests. */
#ifndef TOYSTORE_FS_LISTING_FILE_PREFETCH_H
#define TOYSTORE_FS_LISTING_FILE_PREFETCH_H

#include "fs/core/listing/readdir.h"

enum {
    FILE_PREFETCH_WINDOW_MAX = 32,   /* files that are requested ahead of the reader */
    FILE_PREFETCH_NAMES_MAX = 32768, /* listed names that are remembered, over all directories */
    FILE_PREFETCH_DIRECTORIES_MAX = 32
};

/* Remembers the regular files in the listing page that an open directory has just read, to prefetch
 * them if they are opened in order. */
void file_prefetch_note_page(const struct dir *page);
/* Records that a program opens `inode` for reading. If it is opening a listed directory's files in
 * order, prefetches the next ones. */
void file_prefetch_note_open(const struct inode *inode);
void file_prefetch_free(struct fs *fs);

#endif
