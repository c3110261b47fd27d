/* flush_deferred_changes: see flush_deferred_changes.h. In each file system the files come first,
 * because the publication of a new file can change the times of its directory. Every wait is for a
 * pause or a request of that file system, which is therefore not freed meanwhile. */
#include "fs/core/requests/flush_deferred_changes.h"

#include "fs/core/content/open_file_content.h"
#include "fs/core/inodes/inode.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/store/pending_file_cleanups.h"

#include <stdlib.h>

struct process_wait {
    struct fs *fs;
    /* starts the work in one file system; called for each */
    void (*begin)(struct process_wait *process, struct fs *fs);
    size_t pending; /* number of file systems that have not finished */
    void (*done)(void *arg);
    void *arg;
};

struct fs_wait {
    struct process_wait *process;
    struct fs *fs;
    size_t pending; /* number of files, and then of directories, still being published */
};

static void process_count_down(struct process_wait *process)
{
    if (--process->pending > 0)
        return;
    process->done(process->arg);
    free(process);
}

static void fs_on_directory(void *arg, int error)
{
    struct fs_wait *wait = arg;
    (void)error;
    if (--wait->pending > 0)
        return;
    process_count_down(wait->process);
    free(wait);
}

static void fs_on_file(void *arg, int error)
{
    struct fs_wait *wait = arg;
    (void)error; /* reported to the writers, or as a loss */
    if (--wait->pending > 0)
        return;
    wait->pending = 1 + dir_times_flush_and_wait(wait->fs, fs_on_directory, wait);
    fs_on_directory(wait, 0);
}

static void fs_begin(struct process_wait *process, struct fs *fs)
{
    struct fs_wait *wait = base_alloc(sizeof *wait);
    *wait = (struct fs_wait){.process = process, .fs = fs, .pending = 1};
    process->pending++;
    LIST_ITEMS (struct content, content, &fs->contents->all, link)
        wait->pending += content_wait_deferred_close(content, fs_on_file, wait);
    fs_on_file(wait, 0);
}

static void usage_on_reported(void *arg, int error)
{
    (void)error;
    process_count_down(arg);
}

static void usage_begin(struct process_wait *process, struct fs *fs)
{
    process->pending++;
    quotas_gather(fs, usage_on_reported, process);
}

static void process_begin(void *arg)
{
    struct process_wait *process = arg;
    struct leftovers *leftovers = process->fs->face.leftovers;
    if (leftovers == NULL)
        process->begin(process, process->fs);
    else
        LIST_ITEMS (struct fs, fs, &leftovers->file_systems, sibling)
            process->begin(process, fs);
    process_count_down(process);
}

void deferred_publish(struct fs *fs, void (*done)(void *arg), void *arg)
{
    struct process_wait process = {fs, fs_begin, 1, done, arg};
    fs_pause(fs, 0, process_begin, base_copy(&process, sizeof process));
}

void deferred_report_usage(struct fs *fs, void (*done)(void *arg), void *arg)
{
    struct process_wait process = {fs, usage_begin, 1, done, arg};
    fs_pause(fs, 0, process_begin, base_copy(&process, sizeof process));
}
