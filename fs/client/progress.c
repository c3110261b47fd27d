/* A progress bar; see progress.h. */
#include "client/progress.h"

#include "base/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { WIDTH = 30, REDRAW_MS = 200 };

bool progress_is_shown(void)
{
    return isatty(STDERR_FILENO) == 1;
}

static void draw(const struct progress *progress, const char *end)
{
    if (progress->has_no_total) {
        fprintf(stderr, "\r%s %" PRIu64 " files", progress->verb, progress->files);
        if (progress->done_bytes > 0)
            fprintf(stderr, ", %" PRIu64 " MiB", progress->done_bytes >> 20);
        fputs(end, stderr);
        return;
    }
    char bar[WIDTH + 1] = {0};
    uint64_t total = progress->total_bytes;
    uint64_t filled = total ? progress->done_bytes * WIDTH / total : WIDTH;
    for (unsigned i = 0; i < WIDTH; i++)
        bar[i] = i < filled ? '#' : '.';
    char files[40] = "";
    if (!progress->bytes_only)
        snprintf(files, sizeof files, "%" PRIu64 " files, ", progress->files);
    fprintf(stderr, "\r%s [%s] %s%" PRIu64 " of %" PRIu64 " MiB%s", progress->verb, bar, files,
            progress->done_bytes >> 20, total >> 20, end);
}

void progress_update(struct progress *progress)
{
    uint64_t now_ms = monotonic_ms();
    if (now_ms - progress->drawn_ms < REDRAW_MS || !progress_is_shown())
        return;
    draw(progress, "  ");
    progress->drawn_ms = now_ms;
}

void progress_end(struct progress *progress)
{
    if (progress->drawn_ms != 0)
        draw(progress, "\n");
    progress->drawn_ms = 0;
}
