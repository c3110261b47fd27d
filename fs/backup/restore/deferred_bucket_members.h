/* A queue, in the temporary file, of archive members about S3 buckets (bucket_member.h) that a
 * restore defers to the end of their archive. They are keys, or lists of removed versions. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_DEFERRED_BUCKET_MEMBERS_H
#define TOYSTORE_FS_BACKUP_RESTORE_DEFERRED_BUCKET_MEMBERS_H

#include "backup/format/bucket_member.h"
#include "base/scratch_file.h"

/* A queue of deferred archive members about S3 buckets. A zeroed one is empty. */
struct bucket_backlog {
    struct scratch_array bytes;
};

/* A position in a backlog. A zeroed cursor is before the first member. */
struct backlog_cursor {
    struct bucket_member member;
    uint64_t position, next;
};

void bucket_backlog_add(struct bucket_backlog *backlog, const struct bucket_member *member);
/* Reads into at->member the next queued member whose bucket is at or below the path `top`. At the
 * end, or after an error of the temporary file, frees at->member and returns false. */
bool bucket_backlog_next(const struct bucket_backlog *backlog, const char *top,
                         struct backlog_cursor *at);
/* Removes from the queue the tar member that bucket_backlog_next() last read into `at`. */
void bucket_backlog_drop(struct bucket_backlog *backlog, const struct backlog_cursor *at);
/* Frees the queued members, and leaves the backlog empty and usable. */
void bucket_backlog_free(struct bucket_backlog *backlog);

#endif
