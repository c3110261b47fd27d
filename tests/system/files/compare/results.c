/* results: whether what both sides gave back is the same. FIELDS is all that may differ, and why;
 * whatever is loose there is not tested. */
#include "compare.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* What both sides are looked at with. */
struct view {
    const struct knowledge *known;
    const struct stat *stats[SIDES];
    bool is_directory;
    unsigned loose;
};
typedef bool same_fn(const struct view *view, int64_t left, int64_t right);
typedef bool same_time_fn(const struct view *view, struct timespec left, struct timespec right);

void differ(struct difference *ret, const char *what, const char *format, ...)
{
    va_list arguments;
    snprintf(ret->what, sizeof ret->what, "%s", what);
    va_start(arguments, format);
    vsnprintf(ret->text, sizeof ret->text, format, arguments);
    va_end(arguments);
}

/* ---- numbers ---- */

static bool same_value(const struct view *view, int64_t left, int64_t right)
{
    (void)view;
    return left == right;
}

static bool same_but_of_directories(const struct view *view, int64_t left, int64_t right)
{
    return view->is_directory || left == right;
}

static bool same_if_none(const struct view *view, int64_t left, int64_t right)
{
    bool is_compared = !view->is_directory && view->stats[0]->st_size > STORED_WHOLE &&
                       !(view->loose & LOOSE_BLOCKS);
    if (!is_compared || (left > 0 && right > 0))
        return true;
    /* A mount stored it whole when it was small; ext4 keeps extended attributes in a block of it.
     */
    return left <= STORED_WHOLE / 512 && right <= 8;
}

/* ---- times ---- */

static int compare_times(struct timespec left, struct timespec right)
{
    if (left.tv_sec != right.tv_sec)
        return left.tv_sec < right.tv_sec ? -1 : 1;
    return left.tv_nsec < right.tv_nsec ? -1 : left.tv_nsec > right.tv_nsec;
}

/* Explicit times are equal; a time that was "now" is so on both sides, of one and the same step. */
static bool same_moment(const struct view *view, struct timespec left, struct timespec right)
{
    const struct knowledge *known = view->known;
    if (compare_times(left, right) == 0)
        return true;
    for (size_t i = known->steps; i-- > 0;) {
        if (compare_times(left, known->began[i]) >= 0 &&
            compare_times(left, known->ended[i]) <= 0 &&
            compare_times(right, known->began[i]) >= 0 &&
            compare_times(right, known->ended[i]) <= 0)
            return true;
    }
    return false;
}

static bool same_moment_of_change(const struct view *view, struct timespec left,
                                  struct timespec right)
{
    return (view->loose & LOOSE_TIMES) || same_moment(view, left, right);
}

static bool same_access_time(const struct view *view, struct timespec left, struct timespec right)
{
    return !view->known->keeps_atime || same_moment(view, left, right);
}

/* ---- the table ---- */

/* st_dev and st_blksize are each file system's own; st_ino is compared as files are, below. */
static const struct {
    const char *name;
    size_t offset, size;
    same_fn *same;
    const char *why;
} NUMBERS[] = {
#define NUMBER(field, same, why)                                                                   \
    {#field, offsetof(struct stat, field), sizeof(((struct stat *)0)->field), same, why}
    NUMBER(st_mode, same_value, ""),
    NUMBER(st_uid, same_value, ""),
    NUMBER(st_gid, same_value, ""),
    NUMBER(st_rdev, same_value, ""),
    NUMBER(st_size, same_but_of_directories, "each file system stores names its own way"),
    NUMBER(st_nlink, same_but_of_directories, "some count the directories in one, some do not"),
    NUMBER(st_blocks, same_if_none,
           "each file system stores data its own way, small files whole, and reserves room or not"),
};

static const struct {
    const char *name;
    size_t offset;
    same_time_fn *same;
    const char *why;
} TIMES[] = {
    {"st_mtim", offsetof(struct stat, st_mtim), same_moment_of_change,
     "the kernel chooses when what is stored through memory is written, and writes into a fifo are "
     "not told to a mount"},
    {"st_ctim", offsetof(struct stat, st_ctim), same_moment_of_change, "the same"},
    {"st_atim", offsetof(struct stat, st_atim), same_access_time,
     "a plain directory without noatime changes it with reads"},
};

static int64_t number_of(const struct stat *stat, size_t offset, size_t size)
{
    int64_t wide = 0;
    int32_t narrow;
    if (size == sizeof wide) {
        memcpy(&wide, (const char *)stat + offset, sizeof wide);
        return wide;
    }
    memcpy(&narrow, (const char *)stat + offset, sizeof narrow);
    return narrow;
}

/* "now" says more than a number that is another one each time. */
static void time_text(const struct knowledge *known, struct timespec time, char *text, size_t size)
{
    bool is_past = compare_times(time, known->ended[known->steps - 1]) <= 0;
    for (size_t i = known->steps; is_past && i-- > 0;) {
        if (compare_times(time, known->began[i]) >= 0) {
            snprintf(text, size, "since call %zu", i + 1);
            return;
        }
    }
    snprintf(text, size, "%lld.%09ld", (long long)time.tv_sec, time.tv_nsec);
}

/* One file here is one file there, for as long as the sequence lasts. */
static struct pair *pair_of(struct knowledge *known, const uint64_t files[SIDES], bool *ret_same)
{
    struct pair *pair = NULL;
    *ret_same = true;
    for (size_t i = 0; i < known->pairs_count; i++) {
        bool is_left = known->pairs[i].file[0] == files[0],
             is_right = known->pairs[i].file[1] == files[1];
        if (is_left || is_right) {
            pair = &known->pairs[i];
            *ret_same = is_left && is_right;
            return pair;
        }
    }
    if (known->pairs_count < STEPS_MAX) {
        pair = &known->pairs[known->pairs_count++];
        *pair = (struct pair){.file = {files[0], files[1]}};
    }
    return pair;
}

static bool passes(const struct knowledge *known, const char *field)
{
    return known->passes != NULL && strstr(known->passes, field) != NULL;
}

bool is_settled(const struct knowledge *known, const struct stat *plain)
{
    return known->between == NULL || (known->is_tree && between_settled(known->between, plain));
}

/* The same kind, and the same file as before. */
static bool same_file(const char *where, const struct stat stats[SIDES], bool is_known,
                      struct difference *ret)
{
    if ((stats[0].st_mode & S_IFMT) != (stats[1].st_mode & S_IFMT))
        differ(ret, "st_mode", "%s: st_mode %#o | %#o", where, stats[0].st_mode, stats[1].st_mode);
    else if (!is_known)
        differ(ret, "st_ino", "%s: its inode is that of another file, or has changed, on one side",
               where);
    else
        return true;
    return false;
}

bool same_stat(struct knowledge *known, const char *where, const struct stat stats[SIDES],
               const uint64_t files[SIDES], struct difference *ret)
{
    bool is_same;
    const struct pair *pair = pair_of(known, files, &is_same);
    if (!is_settled(known, &stats[1]))
        return same_file(where, stats, is_same, ret);
    struct view view = {known,
                        {&stats[0], &stats[1]},
                        S_ISDIR(stats[0].st_mode) && S_ISDIR(stats[1].st_mode),
                        (pair != NULL ? pair->loose : 0) |
                            (S_ISFIFO(stats[0].st_mode) ? LOOSE_TIMES : 0)};
    for (size_t i = 0; i < sizeof NUMBERS / sizeof *NUMBERS; i++) {
        int64_t left = number_of(&stats[0], NUMBERS[i].offset, NUMBERS[i].size);
        int64_t right = number_of(&stats[1], NUMBERS[i].offset, NUMBERS[i].size);
        if (!NUMBERS[i].same(&view, left, right) && !passes(known, NUMBERS[i].name)) {
            differ(ret, NUMBERS[i].name, i == 0 ? "%s: %s %#llo | %#llo" : "%s: %s %lld | %lld",
                   where, NUMBERS[i].name, (long long)left, (long long)right);
            return false;
        }
    }
    for (size_t i = 0; i < sizeof TIMES / sizeof *TIMES; i++) {
        struct timespec left, right;
        char texts[SIDES][64];
        memcpy(&left, (const char *)&stats[0] + TIMES[i].offset, sizeof left);
        memcpy(&right, (const char *)&stats[1] + TIMES[i].offset, sizeof right);
        if (TIMES[i].same(&view, left, right) || passes(known, TIMES[i].name))
            continue;
        time_text(known, left, texts[0], sizeof texts[0]);
        time_text(known, right, texts[1], sizeof texts[1]);
        differ(ret, TIMES[i].name, "%s: %s %s | %s", where, TIMES[i].name, texts[0], texts[1]);
        return false;
    }
    return same_file(where, stats, is_same, ret);
}

/* ---- bytes ---- */

/* What can be read of it, from one place. */
static void excerpt(const char *bytes, size_t size, size_t from, char *text, size_t room)
{
    size_t at = 0;
    for (size_t i = from; i < size && i < from + 24 && at + 4 < room; i++) {
        if (bytes[i] >= ' ' && bytes[i] <= '~')
            text[at++] = bytes[i];
        else
            at += (size_t)snprintf(text + at, room - at, "\\%o", (unsigned char)bytes[i]);
    }
    text[at] = '\0';
}

bool same_bytes(const char *where, const char *const bytes[SIDES], const size_t sizes[SIDES],
                struct difference *ret)
{
    size_t shorter = sizes[0] < sizes[1] ? sizes[0] : sizes[1], at = 0;
    char texts[SIDES][100];
    if (sizes[0] == sizes[1] && memcmp(bytes[0], bytes[1], shorter) == 0)
        return true;
    while (at < shorter && bytes[0][at] == bytes[1][at])
        at++;
    for (int i = 0; i < SIDES; i++)
        excerpt(bytes[i], sizes[i], at, texts[i], sizeof texts[i]);
    differ(ret, sizes[0] == sizes[1] ? "bytes" : "size", "%s: from byte %zu \"%s\" | \"%s\"", where,
           at, texts[0], texts[1]);
    return false;
}

/* ---- results ---- */

bool same_result(struct knowledge *known, const struct step *step,
                 const struct result *const results[SIDES], struct difference *ret)
{
    const struct result *left = results[0], *right = results[1];
    char texts[SIDES][32];
    const char *where = call_kinds[step->call].name;
    if (left->error != right->error) {
        for (int i = 0; i < SIDES; i++)
            result_text(step, results[i], texts[i], sizeof texts[i]);
        char what[80];
        snprintf(what, sizeof what, "%s | %s", left->error != 0 ? texts[0] : "ok",
                 right->error != 0 ? texts[1] : "ok");
        differ(ret, what, "%s: %s | %s", where, texts[0], texts[1]);
        return false;
    }
    const char *const bytes[SIDES] = {left->bytes, right->bytes};
    const size_t sizes[SIDES] = {left->size, right->size};
    const uint64_t files[SIDES] = {left->file, right->file};
    if (!same_bytes(where, bytes, sizes, ret))
        return false;
    if (left->value != right->value) {
        differ(ret, "value", "%s: %lld | %lld", where, (long long)left->value,
               (long long)right->value);
        return false;
    }
    if (left->loosens != 0) {
        bool is_same;
        struct pair *pair = pair_of(known, files, &is_same);
        if (pair != NULL)
            pair->loose |= left->loosens;
    }
    if (!left->has_stat)
        return true;
    const struct stat stats[SIDES] = {left->stat, right->stat};
    return same_stat(known, where, stats, files, ret);
}
