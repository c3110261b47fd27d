/* print: steps as calls that can be read, with both results beside each other. */
#include "compare.h"

#include <fcntl.h>
#include <sys/file.h>
#include <linux/falloc.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/xattr.h>
#include <unistd.h>

struct text {
    char *start;
    size_t size, at;
};

static void __attribute__((format(printf, 2, 3))) add(struct text *text, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int added = vsnprintf(text->start + text->at, text->size - text->at, format, arguments);
    va_end(arguments);
    text->at += (size_t)added;
    if (text->at >= text->size)
        text->at = text->size - 1;
}

/* ---- flags ---- */

struct flag {
    char argument;
    int value, mask;
    const char *name;
};

static const struct flag flags[] = {
    {'O', O_RDONLY, O_ACCMODE, "O_RDONLY"},
    {'O', O_WRONLY, O_ACCMODE, "O_WRONLY"},
    {'O', O_RDWR, O_ACCMODE, "O_RDWR"},
    {'O', O_CREAT, O_CREAT, "O_CREAT"},
    {'O', O_EXCL, O_EXCL, "O_EXCL"},
    {'O', O_TRUNC, O_TRUNC, "O_TRUNC"},
    {'O', O_APPEND, O_APPEND, "O_APPEND"},
    {'O', O_SYNC, O_SYNC, "O_SYNC"},
    {'O', O_DSYNC, O_SYNC, "O_DSYNC"},
    {'O', O_DIRECTORY, O_DIRECTORY, "O_DIRECTORY"},
    {'O', O_NOFOLLOW, O_NOFOLLOW, "O_NOFOLLOW"},
    {'O', O_PATH, O_PATH, "O_PATH"},
    {'W', SEEK_SET, -1, "SEEK_SET"},
    {'W', SEEK_CUR, -1, "SEEK_CUR"},
    {'W', SEEK_END, -1, "SEEK_END"},
    {'W', SEEK_DATA, -1, "SEEK_DATA"},
    {'W', SEEK_HOLE, -1, "SEEK_HOLE"},
    {'A', FALLOC_FL_KEEP_SIZE, FALLOC_FL_KEEP_SIZE, "KEEP_SIZE"},
    {'A', FALLOC_FL_PUNCH_HOLE, FALLOC_FL_PUNCH_HOLE, "PUNCH_HOLE"},
    {'A', FALLOC_FL_ZERO_RANGE, FALLOC_FL_ZERO_RANGE, "ZERO_RANGE"},
    {'L', LOCK_SH, LOCK_SH, "LOCK_SH"},
    {'L', LOCK_EX, LOCK_EX, "LOCK_EX"},
    {'L', LOCK_UN, LOCK_UN, "LOCK_UN"},
    {'L', LOCK_NB, LOCK_NB, "LOCK_NB"},
    {'K', F_RDLCK, -1, "F_RDLCK"},
    {'K', F_WRLCK, -1, "F_WRLCK"},
    {'K', F_UNLCK, -1, "F_UNLCK"},
    {'R', RENAME_NOREPLACE, RENAME_NOREPLACE, "RENAME_NOREPLACE"},
    {'R', RENAME_EXCHANGE, RENAME_EXCHANGE, "RENAME_EXCHANGE"},
    {'V', MAP_SHARED, -1, "MAP_SHARED"},
    {'V', MAP_PRIVATE, -1, "MAP_PRIVATE"},
    {'a', F_OK, -1, "F_OK"},
    {'a', R_OK, R_OK, "R_OK"},
    {'a', W_OK, W_OK, "W_OK"},
    {'a', X_OK, X_OK, "X_OK"},
    {'X', XATTR_CREATE, -1, "XATTR_CREATE"},
    {'X', XATTR_REPLACE, -1, "XATTR_REPLACE"},
};

static void add_flags(struct text *text, char argument, int value)
{
    size_t before = text->at;
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (flags[i].argument == argument && (value & flags[i].mask) == flags[i].value)
            add(text, "%s%s", text->at > before ? "|" : "", flags[i].name);
    if (text->at == before)
        add(text, "0");
}

/* ---- arguments ---- */

static void add_name(struct text *text, const char *name)
{
    if (strlen(name) < 40)
        add(text, "\"%s\"", name);
    else
        add(text, "\"%.4s...\" (%zu characters)", name, strlen(name));
}

static void add_time(struct text *text, struct timespec time)
{
    if (time.tv_nsec == UTIME_NOW || time.tv_nsec == UTIME_OMIT)
        add(text, time.tv_nsec == UTIME_NOW ? "NOW" : "OMIT");
    else
        add(text, "%lld.%09ld", (long long)time.tv_sec, time.tv_nsec);
}

static void add_argument(struct text *text, char argument, const struct step *step)
{
    switch (argument) {
    case 'f':
        add(text, "f%u", step->file);
        break;
    case 'F':
    case 'e':
        add(text, "f%u", step->new_file);
        break;
    case 'p':
        add(text, "m%u", step->mapping);
        break;
    case 'P':
        add(text, "m%u", step->new_mapping);
        break;
    case 'c':
        add(text, "p%u", step->child);
        break;
    case 'n':
    case 'd':
        add_name(text, step->name);
        break;
    case 'N':
    case 'T':
        add_name(text, step->other);
        break;
    case 'o':
    case 'l':
        add(text, "%lld", (long long)step->offset);
        break;
    case 's':
    case 'z':
    case 'v':
        add(text, "%zu", step->size);
        break;
    case 'm':
    case 'M':
        add(text, "%#o", step->mode);
        break;
    case 'u':
        add(text, "%d", step->owner);
        break;
    case 'g':
        add(text, "%d", step->group);
        break;
    case 'x':
        add(text, "\"%s\"", step->attribute);
        break;
    case 't':
        add_time(text, step->times[0]);
        add(text, ", ");
        add_time(text, step->times[1]);
        break;
    default:
        add_flags(text, argument, step->flags);
        break;
    }
}

void step_text(const struct step *step, char *text, size_t size)
{
    struct text out = {.size = size};
    out.start = text;
    if (step->call != CALL_tree)
        add(&out, "p%u ", step->process);
    if (step->user != 0)
        add(&out, "as %u: ", FIRST_USER + step->user - 1);
    for (const char *at = call_kinds[step->call].text; *at != '\0'; at++) {
        if (*at == '$')
            add_argument(&out, *++at, step);
        else
            add(&out, "%c", *at);
    }
}

void result_text(const struct step *step, const struct result *result, char *text, size_t size)
{
    bool has_data = result->size > 0 && step->call != CALL_list && step->call != CALL_list_while;
    if (result->error != 0)
        snprintf(text, size, "%s", strerrorname_np(result->error));
    else if (has_data)
        snprintf(text, size, "%lld \"%.*s\"%s", (long long)result->value,
                 result->size < 10 ? (int)result->size : 10, result->bytes,
                 result->size > 10 ? ".." : "");
    else
        snprintf(text, size, "%lld", (long long)result->value);
    for (; *text != '\0'; text++)
        if (*text < ' ' || *text > '~')
            *text = '.';
}

void print_run(const struct step *steps, const struct run *run)
{
    char text[TEXT_MAX];
    for (size_t i = 0; i < run->count; i++) {
        step_text(&steps[i], text, sizeof text);
        printf("  %2zu%c %-56s %-22s | %s\n", i + 1, steps[i].is_hasty ? '+' : ' ', text,
               run->shown[i][0], run->shown[i][1]);
    }
    printf("      differs: %s\n", run->difference.text);
}
