/* open_retry: recognizes the lookup and the open that the kernel repeats after ESTALE. */
#include "fs/core/requests/requests.h"

#include <stdlib.h>

enum { RETRY_MS = 2000 };

void open_retry_end(struct open_retry *retry)
{
    list_remove(&retry->link);
    free(retry);
}

struct open_retry *open_retry_of(struct fs *fs, uint32_t thread)
{
    LIST_ITEMS (struct open_retry, retry, &fs->inodes->retries, link) {
        if (fs_clock_ns(fs) >= retry->until_ns)
            open_retry_end(retry);
        else if (retry->thread == thread)
            return retry;
    }
    return NULL;
}

/* A retry sends no open if the kernel denies it, or if the call is no open. Any lookup after that
 * of the refused file begins a new call. */
void open_retry_note_lookup(struct fs *fs, uint32_t thread, uint64_t node)
{
    struct open_retry *retry = open_retry_of(fs, thread);
    if (retry == NULL)
        return;
    retry->node = node;
    if (node == 0 || retry->has_found_refused)
        open_retry_end(retry);
    else
        retry->has_found_refused = node == retry->refused;
}

void open_retry_begin(struct fs *fs, uint32_t thread, uint64_t node)
{
    struct open_retry *retry = open_retry_of(fs, thread);
    if (retry != NULL)
        open_retry_end(retry);
    retry = base_alloc(sizeof *retry);
    *retry = (struct open_retry){
        .thread = thread, .until_ns = fs_clock_ns(fs) + RETRY_MS * 1000000ull, .refused = node};
    list_push_back(&fs->inodes->retries, &retry->link);
}
