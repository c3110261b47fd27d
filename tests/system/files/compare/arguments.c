/* arguments: what a step is about: names, sizes, flags and what is open. */
#include "mood.h"

#include <fcntl.h>
#include <sys/file.h>
#include <linux/falloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/xattr.h>
#include <unistd.h>

uint64_t random_next(struct random *random)
{
    uint64_t mixed = random->state += 0x9e3779b97f4a7c15u; /* splitmix64 */
    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9u;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebu;
    return mixed ^ (mixed >> 31);
}

unsigned random_below(struct random *random, unsigned bound)
{
    return (unsigned)(random_next(random) % bound);
}

unsigned below(struct mood *mood, size_t bound)
{
    return random_below(&mood->random, (unsigned)bound);
}

bool one_in(struct mood *mood, unsigned count)
{
    return below(mood, count) == 0;
}

/* ---- names ---- */

#define LONG_NAME "n23456789012345678901234567890123456789012345678901234567890123"

static const char *const file_names[FILE_NAMES] = {"a", "b", "d/a", "c", "d/b", "d/e/a"};
static const char *const directory_names[] = {"d", "d/e", "e", "."};
/* Through a link, below a file, nowhere, too long, and with a slash too many. */
static const char *const odd_names[] = {
    "l",   "l",      "l/a",
    "a/x", "gone/x", "d/",
    "a/",  "",       LONG_NAME LONG_NAME LONG_NAME LONG_NAME "4567"};

static const char *draw_file_name(struct mood *mood)
{
    return file_names[below(mood, 1 + below(mood, mood->names))]; /* the first ones most */
}

static const char *draw_directory(struct mood *mood)
{
    return directory_names[below(mood, 1 + below(mood, COUNT(directory_names) - 1))];
}

static const char *draw_name(struct mood *mood)
{
    unsigned dice = below(mood, 16);
    if (dice == 0 && !mood->wishes->has_second)
        return odd_names[below(mood, COUNT(odd_names))];
    return dice <= 2 ? draw_directory(mood) : draw_file_name(mood);
}

/* In the old sequences rename moves no directory: its source is never a directory's name, and mkdir
 * makes none elsewhere. */
static const char *draw_source(struct mood *mood, enum call call)
{
    if (call != CALL_rename || !mood->wishes->is_old)
        return draw_name(mood);
    return one_in(mood, 12) ? "l" : draw_file_name(mood);
}

static const char *draw_directory_of(struct mood *mood, enum call call)
{
    if (call == CALL_mkdir || call == CALL_rmdir) {
        if (!mood->wishes->is_old && one_in(mood, 4))
            return draw_name(mood);
        return directory_names[below(mood, 3)];
    }
    return one_in(mood, 4) ? "." : draw_directory(mood);
}

/* ---- numbers: around the sizes where something changes ---- */

enum { BLOCK = 65536 };

static size_t draw_size(struct mood *mood)
{
    if (mood->seeks_holes)
        return (size_t)BLOCK * (1 + below(mood, 3));
    static const unsigned small[] = {5, 10, 1, 100, 0, 30},
                          large[] = {4096,  4095,   10000,  32768,  32769,  4097,
                                     70000, 131072, 262144, 262145, 300000, 100};
    return mood->is_large && !one_in(mood, 3) ? large[below(mood, COUNT(large))]
                                              : small[below(mood, COUNT(small))];
}

static int64_t draw_offset(struct mood *mood)
{
    if (mood->seeks_holes)
        return (int64_t)BLOCK * below(mood, 12);
    static const int small[] = {0, 5, 3, 50, 1, 200},
                     large[] = {4096,  8192,   32768,  5000,   32767,  65536,
                                40000, 262144, 262000, 524288, 300000, 1048576};
    return mood->is_large && !one_in(mood, 3) ? large[below(mood, COUNT(large))]
                                              : small[below(mood, COUNT(small))];
}

static int64_t draw_length(struct mood *mood)
{
    if (mood->is_large && one_in(mood, 10))
        return 1 << 30;
    return one_in(mood, 3) ? 0 : draw_offset(mood);
}

/* ext4 has room for so much in all. */
static size_t draw_value_size(struct mood *mood)
{
    static const unsigned sizes[] = {5, 10, 0, 100, 30, 1000};
    return sizes[below(mood, COUNT(sizes))];
}

static void draw_times(struct mood *mood, struct timespec times[2])
{
    /* Up to the year 2200, since 64 bits of nanoseconds end in 2262. */
    static const struct timespec moments[] = {
        {981173106, 0},          {0, 1},           {1, 999999999}, {-1, 500000000},
        {7258118400, 123456789}, {-2000000000, 7}, {0, UTIME_NOW}, {0, UTIME_OMIT}};
    for (int i = 0; i < 2; i++)
        times[i] = moments[below(mood, COUNT(moments))];
}

/* ---- flags ---- */

static int draw_open_flags(struct mood *mood)
{
    static const int access[] = {O_RDWR, O_RDONLY, O_WRONLY};
    int flags = access[below(mood, 3)];
    if (one_in(mood, 20))
        return O_PATH | (one_in(mood, 2) ? O_NOFOLLOW : 0);
    if (one_in(mood, 16))
        return O_RDONLY | O_DIRECTORY;
    flags |= one_in(mood, 2) ? O_CREAT : 0;
    flags |= (flags & O_CREAT) && one_in(mood, 5) ? O_EXCL : 0;
    flags |= one_in(mood, 6) ? O_TRUNC : 0;
    flags |= one_in(mood, 5) ? O_APPEND : 0;
    flags |= one_in(mood, 16) ? O_SYNC : 0;
    flags |= one_in(mood, 16) ? O_DSYNC : 0;
    return flags | (one_in(mood, 12) ? O_NOFOLLOW : 0);
}

static int draw_flags(struct mood *mood, char argument)
{
    static const int whence[] = {SEEK_SET, SEEK_END, SEEK_CUR, SEEK_DATA, SEEK_HOLE},
                     allocate[] = {0, FALLOC_FL_KEEP_SIZE,
                                   FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, FALLOC_FL_ZERO_RANGE,
                                   FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE},
                     access[] = {F_OK, R_OK, W_OK, X_OK, R_OK | W_OK},
                     attribute[] = {0, 0, XATTR_CREATE, XATTR_REPLACE};
    switch (argument) {
    case 'O':
        return draw_open_flags(mood);
    case 'W':
        return whence[below(mood, mood->seeks_holes ? COUNT(whence) : 3)];
    case 'A':
        if (mood->seeks_holes)
            return FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
        return allocate[below(mood, COUNT(allocate))];
    case 'L':
        return (one_in(mood, 2) ? LOCK_EX : one_in(mood, 2) ? LOCK_SH : LOCK_UN) | LOCK_NB;
    case 'K':
        return one_in(mood, 2) ? F_WRLCK : one_in(mood, 2) ? F_RDLCK : F_UNLCK;
    case 'a':
        return access[below(mood, COUNT(access))];
    case 'X':
        return attribute[below(mood, COUNT(attribute))];
    case 'R':
        if (!mood->wishes->is_old && one_in(mood, 4))
            return RENAME_EXCHANGE;
        return one_in(mood, 6) ? RENAME_NOREPLACE : 0;
    default: /* V */
        return one_in(mood, 4) ? MAP_PRIVATE : MAP_SHARED;
    }
}

static mode_t draw_mode(struct mood *mood, char argument, enum call call)
{
    static const mode_t plain[] = {0644, 0666, 0600, 0755, 0400, 0022, 0},
                        special[] = {0755, 0777, 0700, 01777, 02775, 04755, 06777, 02644, 0};
    if (call == CALL_umask)
        return one_in(mood, 2) ? 022 : 077;
    return argument == 'm' ? plain[below(mood, 1 + below(mood, COUNT(plain)))]
                           : special[below(mood, COUNT(special))];
}

static int draw_owner(struct mood *mood, bool is_group)
{
    int dice = (int)below(mood, 5);
    if (dice == 0)
        return -1;
    if (dice == 1)
        return 0;
    return is_group && dice == 2 ? COMMON_GROUP : FIRST_USER + dice % 2;
}

/* ---- all of them ---- */

/* One that is open, or one that is free; false: there is none. */
static bool draw_slot(struct mood *mood, const unsigned char *slots, size_t count, bool is_open,
                      unsigned *ret)
{
    unsigned first = below(mood, count);
    for (unsigned i = 0; i < count; i++) {
        if ((slots[(first + i) % count] != 0) == is_open) {
            *ret = (first + i) % (unsigned)count;
            return true;
        }
    }
    return false;
}

/* false: nothing is open that the call could be about. */
static bool draw_argument(struct mood *mood, char argument, struct step *step)
{
    static const char *const attributes[] = {"user.one", "user.two", "user.", "trusted.three",
                                             "nowhere.four"};
    /* What the kernel keeps of names, of attributes; and until a mount has written what is open. */
    static const unsigned pauses[] = {30, 250, 30, 250, 30, 250, 30, 6000};
    const unsigned char *files = mood->files[step->process],
                        *mappings = mood->mappings[step->process];
    switch (argument) {
    case 'f':
        return draw_slot(mood, files, FILES, true, &step->file);
    case 'e':
        return draw_slot(mood, files, FILES, true, &step->new_file);
    case 'F':
        return draw_slot(mood, files, FILES, false, &step->new_file);
    case 'p':
        return draw_slot(mood, mappings, MAPPINGS, true, &step->mapping);
    case 'P':
        return draw_slot(mood, mappings, MAPPINGS, false, &step->new_mapping);
    case 'c':
        step->child = (step->process + 1) % mood->processes;
        return step->child != step->process;
    case 'n':
        step->name = draw_source(mood, step->call);
        return true;
    case 'N':
        step->other = draw_name(mood);
        return true;
    case 'd':
        step->name = draw_directory_of(mood, step->call);
        return true;
    case 'T':
        step->other = one_in(mood, 3) ? "d" : draw_name(mood);
        return true;
    case 'o':
        step->offset = draw_offset(mood);
        return true;
    case 'l':
        step->offset = draw_length(mood);
        return true;
    case 's':
        step->size = draw_size(mood);
        return true;
    case 'z':
        step->size = pauses[below(mood, COUNT(pauses))];
        return true;
    case 'v':
        step->size = draw_value_size(mood);
        if (step->size == 0 && step->call == CALL_setxattr)
            step->size = 1;
        return true;
    case 'm':
    case 'M':
        step->mode = draw_mode(mood, argument, step->call);
        return true;
    case 'u':
        step->owner = draw_owner(mood, false);
        return true;
    case 'g':
        step->group = draw_owner(mood, true);
        return true;
    case 't':
        draw_times(mood, step->times);
        return true;
    case 'x':
        step->attribute = attributes[below(mood, one_in(mood, 8) ? COUNT(attributes) : 2)];
        return true;
    default:
        step->flags = draw_flags(mood, argument);
        return true;
    }
}

bool draw_arguments(struct mood *mood, struct step *step)
{
    const char *at = strchr(call_kinds[step->call].text, '$');
    for (; at != NULL; at = strchr(at + 1, '$'))
        if (!draw_argument(mood, at[1], step))
            return false;
    return true;
}
