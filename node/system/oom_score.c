/* oom_score: see oom_score.h. */
#include "system/oom_score.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int score_open(const char *process, int flags)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%s/oom_score_adj", process);
    return open(path, flags | O_CLOEXEC);
}

bool oom_score_read(const char *process, int *ret_score)
{
    char text[16] = "";
    int file = score_open(process, O_RDONLY);
    if (file < 0)
        return false;
    bool is_read = read(file, text, sizeof text - 1) > 0;
    close(file);
    *ret_score = (int)strtol(text, NULL, 10);
    return is_read;
}

bool oom_score_write(const char *process, int score)
{
    char text[16];
    int size = snprintf(text, sizeof text, "%d", score), file = score_open(process, O_WRONLY);
    if (file < 0)
        return false;
    bool is_written = write(file, text, (size_t)size) == size;
    close(file);
    return is_written;
}

void oom_score_protect(const char *process)
{
    int score = 0;
    if (geteuid() == 0 && oom_score_read(process, &score) && score == 0)
        oom_score_write(process, OOM_SCORE_PROTECTED);
}
