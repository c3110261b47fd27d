/* Stamps of files; see file_change_stamp.h. */
#include "backup/write/file_change_stamp.h"

static int64_t ns_of(struct timespec time)
{
    return (int64_t)((uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec);
}

struct stamp stamp_of(const struct stat *attr, uint32_t content_version)
{
    return (struct stamp){.inode = attr->st_ino,
                          .size = S_ISDIR(attr->st_mode) ? 0 : (uint64_t)attr->st_size,
                          .links = S_ISDIR(attr->st_mode) ? 0 : attr->st_nlink,
                          .ctime_ns = ns_of(attr->st_ctim),
                          .mtime_ns = ns_of(attr->st_mtim),
                          .mode = attr->st_mode,
                          .content_version = content_version};
}

bool stamp_equal(const struct stamp *a, const struct stamp *b)
{
    return a->inode == b->inode && a->size == b->size && a->links == b->links &&
           a->ctime_ns == b->ctime_ns && a->mtime_ns == b->mtime_ns && a->mode == b->mode &&
           a->content_version == b->content_version && a->is_kept == b->is_kept;
}

bool stamp_same_kind(const struct stamp *before, const struct stamp *now)
{
    return before->mode != 0 && S_ISDIR(before->mode) == S_ISDIR(now->mode);
}
