/* Members of buckets (bucket_member.h) that wait for the end of their archive, in the scratch space
 * of the process. They are keys, or lists of removed versions. */
#ifndef TOYSTORE_FS_BACKUP_BUCKET_BACKLOG_H
#define TOYSTORE_FS_BACKUP_BUCKET_BACKLOG_H

#include "backup/bucket_member.h"
#include "base/scratch.h"

/* A zeroed backlog is empty. */
struct bucket_backlog {
    struct scratch_array bytes;
};

/* Starts zeroed. */
struct backlog_cursor {
    struct bucket_member member;
    uint64_t position, next;
};

void bucket_backlog_add(struct bucket_backlog *backlog, const struct bucket_member *member);
/* Replaces at->member by the next one whose bucket is at or below `top`. Frees it and returns false
 * at the end, and after an error of the space. */
bool bucket_backlog_next(const struct bucket_backlog *backlog, const char *top,
                         struct backlog_cursor *at);
/* Removes the cursor's member from the backlog. */
void bucket_backlog_drop(struct bucket_backlog *backlog, const struct backlog_cursor *at);
/* Leaves the backlog empty and usable. */
void bucket_backlog_free(struct bucket_backlog *backlog);

#endif
