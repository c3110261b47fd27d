/* A progress bar; see progress.h. */
#include "client/progress.h"

#include "base/clock.h"
#include "client/size_parser.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define ERASE_TO_END_OF_LINE "\033[K"

enum { WIDTH = 30, REDRAW_MS = 200 };

bool progress_is_shown(void)
{
    return isatty(STDERR_FILENO) == 1;
}

/* Work can turn out larger than its total, as when a file grows. The total then follows it. */
static void draw(const struct progress *progress, const char *end)
{
    char done[SIZE_TEXT_SIZE], all[SIZE_TEXT_SIZE];
    uint64_t total = max_u64(progress->total_bytes, progress->done_bytes);
    bool has_bar = progress->total_bytes > 0;
    fprintf(stderr, "\r%s ", progress->verb);
    if (has_bar) {
        char bar[WIDTH + 1] = {0};
        double filled = (double)progress->done_bytes / (double)total * (double)WIDTH;
        for (unsigned i = 0; i < WIDTH; i++)
            bar[i] = i + 1 <= filled ? '#' : '.';
        fprintf(stderr, "[%s] ", bar);
    }
    bool has_bytes = has_bar || progress->unit == PROGRESS_BYTES || progress->done_bytes > 0;
    if (progress->unit != PROGRESS_BYTES)
        fprintf(stderr, "%" PRIu64 " %s%s%s", progress->files,
                progress->unit == PROGRESS_NAMES ? "name" : "file", progress->files == 1 ? "" : "s",
                has_bytes ? ", " : "");
    if (has_bytes)
        fputs(size_format(progress->done_bytes, done), stderr);
    if (has_bar)
        fprintf(stderr, " of %s", size_format(total, all));
    fprintf(stderr, ERASE_TO_END_OF_LINE "%s", end);
}

void progress_skip(struct progress *progress, uint64_t bytes)
{
    progress->total_bytes -= min_u64(bytes, progress->total_bytes);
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
