/* repair_progress: see repair_progress.h. A checkpoint is the bytes of a struct, and then their
 * checksum. */
#include "io/recovery/repair_progress.h"

#include "base/clock.h"
#include "base/hash.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

enum {
    INTERVAL_MS = 10000,
    CHECKPOINT_VERSION = 1 /* raise it when the meaning of a saved struct changes */
};

bool progress_is_due(struct repair_progress *progress, uint64_t rows)
{
    uint64_t now_ms = clock_ns(CLOCK_MONOTONIC_COARSE) / 1000000;
    bool is_first = progress->due_ms == 0;
    progress->rows += rows;
    bool is_due = (!is_first && now_ms >= progress->due_ms) ||
                  (progress->interval_rows != 0 && progress->rows >= progress->interval_rows);
    if (is_first || is_due)
        progress->due_ms = now_ms + INTERVAL_MS;
    if (is_due)
        progress->rows = 0;
    return is_due;
}

void progress_report(const struct repair_progress *progress, const char *format, ...)
{
    char line[300] = REPAIR_PROGRESS_PREFIX;
    va_list args;
    if (progress->report == NULL)
        return;
    va_start(args, format);
    vsnprintf(line + strlen(line), sizeof line - strlen(line), format, args);
    va_end(args);
    progress->report(progress->arg, line);
}

static uint64_t checksum_of(const void *state, size_t size)
{
    return hash64(slice_of(state, size)) + CHECKPOINT_VERSION;
}

void checkpoint_save(const char *path, const void *state, size_t size)
{
    char draft[PATH_MAX + 8];
    uint64_t checksum = checksum_of(state, size);
    snprintf(draft, sizeof draft, "%s.draft", path);
    unlink(draft);
    FILE *file = fopen(draft, "wxe");
    if (file == NULL)
        return;
    bool is_written = fwrite(state, size, 1, file) == 1 &&
                      fwrite(&checksum, sizeof checksum, 1, file) == 1 && fflush(file) == 0 &&
                      fsync(fileno(file)) == 0;
    if (fclose(file) != 0 || !is_written || rename(draft, path) < 0)
        unlink(draft);
}

bool checkpoint_load(const char *path, void *ret_state, size_t size)
{
    uint64_t checksum;
    FILE *file = fopen(path, "re");
    bool is_intact = file != NULL && fread(ret_state, size, 1, file) == 1 &&
                     fread(&checksum, sizeof checksum, 1, file) == 1 &&
                     checksum == checksum_of(ret_state, size);
    if (file != NULL)
        fclose(file);
    if (!is_intact)
        memset(ret_state, 0, size);
    return is_intact;
}
