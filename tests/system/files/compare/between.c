/* between: which calls have a promised result while two mounts show one directory, as
 * toystore-semantics(7) has it. What one mount has changed is seen in the other one once it was
 * closed or synced, by who opens the file then; names are seen at once, but for those of new files,
 * which may take a moment. All is told by the plain directory, where every change is seen. */
#include "compare.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { MOUNTS = 2, NEW_MAX = 100, SHOWN_S = 10 };

struct file {
    int path; /* the plain one, not open: its number does not become another's */
    ino_t inode;
    bool is_changed[MOUNTS];    /* there, and perhaps not published */
    bool is_behind[MOUNTS];     /* changed there without the last version of the other mount */
    unsigned published[MOUNTS]; /* the last step that did so */
    bool is_removed[MOUNTS];    /* a name of it, there */
    unsigned stored_by[MOUNTS]; /* a bit for each process that has changed it through a mapping */
    bool is_owed[MOUNTS];       /* that is published before the other mount gets a lock */
    bool was_locked[MOUNTS];
    bool was_exclusive[MOUNTS]; /* its last flock there */
    bool is_releasing[MOUNTS];  /* closed or unmapped: the kernel tells the mount of that later */
};

/* What a process has open. */
struct use {
    struct file *file;
    unsigned since;               /* it sees all that was published before this step */
    int flags;                    /* of open */
    int lock;                     /* LOCK_SH, LOCK_EX or 0 */
    bool has_written, is_private; /* the last: a mapping */
};

struct between {
    int directories[DIRECTORIES];
    struct file files[STEPS_MAX];
    size_t files_count;
    struct use files_of[PROCESSES][FILES], mappings_of[PROCESSES][MAPPINGS];
    struct new_name {
        const char *name;
        unsigned mount;
        bool is_replaced; /* its mount may not know that yet */
    } new_names[NEW_MAX];
    size_t new_count;
    bool was_there;        /* what the step's name leads to */
    struct file *unlinked; /* by the step, if that succeeds */
};

/* READS: of the content. SEES: through what was open before. MEASURES: goes by the file's size.
 * PUBLISHES: what its mount changed. */
enum { NAMES = 1, READS = 2, SEES = 4, CHANGES = 8, PUBLISHES = 16, MAKES = 32, MEASURES = 64 };
static const unsigned char effects[CALLS] = {
    [CALL_put] = MAKES | CHANGES | PUBLISHES,
    [CALL_append] = MAKES | CHANGES | PUBLISHES,
    [CALL_cat] = READS,
    [CALL_open] = MAKES,
    [CALL_close] = PUBLISHES,
    [CALL_dup] = NAMES,
    [CALL_read] = READS | SEES,
    [CALL_pread] = READS | SEES,
    [CALL_write] = CHANGES,
    [CALL_pwrite] = CHANGES,
    [CALL_writev] = CHANGES,
    [CALL_ftruncate] = SEES | MEASURES | CHANGES,
    [CALL_truncate] = MEASURES | CHANGES,
    [CALL_fallocate] = SEES | CHANGES,
    [CALL_fsync] = PUBLISHES,
    [CALL_fdatasync] = PUBLISHES,
    [CALL_mmap] = NAMES,
    [CALL_load] = READS | SEES,
    [CALL_store] = READS | SEES | CHANGES, /* whole pages are written */
    [CALL_msync] = PUBLISHES,
    [CALL_munmap] = NAMES,
    [CALL_stat] = NAMES,
    [CALL_chmod] = CHANGES,
    [CALL_link] = NAMES,
    [CALL_symlink] = NAMES,
    [CALL_readlink] = NAMES,
    [CALL_unlink] = NAMES,
    [CALL_rename] = NAMES,
    [CALL_mkdir] = NAMES,
    [CALL_rmdir] = NAMES,
    [CALL_list] = NAMES,
    [CALL_pause] = NAMES,
    [CALL_tree] = NAMES,
    [CALL_flock] = NAMES,
    [CALL_lock] = NAMES,
    [CALL_get_lock] = NAMES,
    [CALL_lock_open] = NAMES,
};

bool between_knows(enum call call)
{
    return effects[call] != 0;
}

static unsigned effects_of(const struct step *step)
{
    return effects[step->call] |
           (step->call == CALL_open && (step->flags & O_TRUNC) ? (unsigned)CHANGES : 0);
}

static unsigned mount_of(const struct step *step)
{
    return step->process % MOUNTS;
}

/* ---- files ---- */

/* NULL: the name leads nowhere. */
static struct file *file_at(struct between *between, const char *name)
{
    struct stat stat;
    int path = openat(between->directories[1], name, O_PATH | O_CLOEXEC);
    if (path < 0 || fstat(path, &stat) < 0)
        return NULL;
    for (size_t i = 0; i < between->files_count; i++) {
        if (between->files[i].inode == stat.st_ino) {
            close(path);
            return &between->files[i];
        }
    }
    struct file *file = &between->files[between->files_count++];
    *file = (struct file){.path = path, .inode = stat.st_ino};
    return file;
}

static bool takes(const struct step *step, const char *argument)
{
    return strstr(call_kinds[step->call].text, argument) != NULL;
}

/* What the step is about; no file: a name that leads nowhere, or a descriptor that is not open. */
static struct use use_of(struct between *between, const struct step *step)
{
    if (takes(step, "$f"))
        return between->files_of[step->process][step->file];
    if (takes(step, "$p"))
        return between->mappings_of[step->process][step->mapping];
    if (takes(step, "$n"))
        return (struct use){
            .file = file_at(between, step->name), .since = step->number, .flags = O_RDWR};
    return (struct use){0};
}

static struct stat plain_stat(const struct file *file)
{
    struct stat stat = {0};
    fstat(file->path, &stat);
    return stat;
}

bool between_settled(const struct between *between, const struct stat *plain)
{
    for (size_t i = 0; i < between->files_count; i++)
        if (between->files[i].inode == plain->st_ino)
            return !between->files[i].is_changed[0] && !between->files[i].is_changed[1];
    return true;
}

/* ---- before a step ---- */

static bool is_link(const struct between *between, const char *name)
{
    struct stat stat;
    return fstatat(between->directories[1], name, &stat, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISLNK(stat.st_mode);
}

static bool is_about_locks(const struct step *step)
{
    return step->call == CALL_flock || step->call == CALL_lock || step->call == CALL_get_lock ||
           step->call == CALL_lock_open;
}

bool between_defines(struct between *between, const struct step *step)
{
    struct use use = use_of(between, step);
    unsigned effect = effects_of(step), other = 1 - mount_of(step);
    bool is_by_name = takes(step, "$n");
    between->was_there = use.file != NULL;
    between->unlinked = step->call == CALL_unlink ? use.file : NULL;
    /* The kernel asks no file system for locks of directories. */
    bool locks = is_about_locks(step) && use.file != NULL;
    if (locks && S_ISDIR(plain_stat(use.file).st_mode))
        return false;
    if (locks && use.file->is_releasing[other])
        return false;
    /* A new file where a link leads to: nobody would wait for its name. */
    if ((effect & MAKES) && use.file == NULL && is_by_name && is_link(between, step->name))
        return false;
    if (use.file == NULL || (effect & NAMES))
        return is_by_name || (effect & NAMES);
    /* Nobody says what becomes of a file that was removed elsewhere; nor whether what was written
     * to it is an error. */
    bool is_lost = use.file->is_changed[1 - other] && !use.file->is_removed[1 - other];
    if (plain_stat(use.file).st_nlink == 0)
        return step->call == CALL_close && !is_lost;
    if ((effect & (READS | CHANGES)) && use.file->is_changed[other])
        return false;
    if ((effect & (READS | MEASURES)) && use.file->is_behind[1 - other])
        return false;
    /* Where appended bytes come to stand is known when they are published. */
    if (step->call == CALL_read && (use.flags & O_APPEND))
        return false;
    return !(effect & SEES) || use.since > use.file->published[other];
}

/* The number of its inode; 0: nothing is there. */
static unsigned long long shown_as(int directory, const char *name)
{
    struct stat stat;
    return fstatat(directory, name, &stat, AT_SYMLINK_NOFOLLOW) == 0 ? stat.st_ino : 0;
}

static bool wait_for_name(const struct between *between, const char *name, struct difference *ret)
{
    static const struct timespec moment = {.tv_nsec = 5000000};
    time_t end = time(NULL) + SHOWN_S;
    while (true) {
        unsigned long long first = shown_as(between->directories[0], name);
        unsigned long long second = shown_as(between->directories[SECOND], name);
        if (first != 0 && first == second)
            return true;
        if (time(NULL) > end) {
            differ(ret, "not shown", "%s: a new file is inode %llx in one mount, %llx in the other",
                   name, first, second);
            return false;
        }
        nanosleep(&moment, NULL);
    }
}

static bool is_file(const struct between *between, const char *name)
{
    struct stat stat;
    return fstatat(between->directories[1], name, &stat, AT_SYMLINK_NOFOLLOW) == 0 &&
           !S_ISDIR(stat.st_mode);
}

/* The name of a new file would not lead to it any more. */
static bool moves_its_directory(const struct step *step, const char *name)
{
    size_t size = strcspn(name, "/");
    return step->call == CALL_rename && name[size] == '/' &&
           ((strlen(step->name) == size && strncmp(step->name, name, size) == 0) ||
            (strlen(step->other) == size && strncmp(step->other, name, size) == 0));
}

bool between_wait(struct between *between, const struct step *step, struct difference *ret)
{
    size_t left = 0;
    for (size_t i = 0; i < between->new_count; i++) {
        struct new_name new = between->new_names[i];
        if (shown_as(between->directories[1], new.name) == 0)
            continue;
        /* Who puts another file there need not know of this one. */
        bool is_replaced = step->call == CALL_rename && step->flags == 0 &&
                           strcmp(step->other, new.name) == 0 &&
                           strcmp(step->name, new.name) != 0 && is_file(between, step->name);
        new.is_replaced = new.is_replaced || is_replaced;
        bool is_own = step->call != CALL_tree && new.mount == mount_of(step) &&
                      !moves_its_directory(step, new.name);
        if (is_replaced || (is_own && !new.is_replaced))
            between->new_names[left++] = new;
        else if (!wait_for_name(between, new.name, ret))
            return false;
    }
    between->new_count = left;
    return true;
}

/* ---- after it ---- */

static void note_new(struct between *between, const struct step *step)
{
    if (between->new_count < NEW_MAX)
        between->new_names[between->new_count++] =
            (struct new_name){step->name, mount_of(step), false};
}

/* Who makes an exclusive lock shared has let nobody in. */
static bool takes_flock(const struct step *step, const struct file *file)
{
    return (step->flags & LOCK_EX) ||
           ((step->flags & LOCK_SH) && !file->was_exclusive[mount_of(step)]);
}

static void note_open(struct between *between, const struct step *step, struct use use)
{
    struct use *files = between->files_of[step->process];
    struct use *mappings = between->mappings_of[step->process];
    switch (step->call) {
    case CALL_open:
        files[step->new_file] =
            (struct use){.file = use.file, .since = step->number, .flags = step->flags};
        break;
    case CALL_dup:
        files[step->new_file] = files[step->file];
        break;
    case CALL_close:
        files[step->file] = (struct use){0};
        break;
    case CALL_flock: /* shows what was published, and publishes when it ends */
        files[step->file].lock = step->flags & (LOCK_SH | LOCK_EX);
        if (use.file != NULL && takes_flock(step, use.file))
            files[step->file].since = step->number;
        break;
    case CALL_mmap:
        mappings[step->new_mapping] = files[step->file];
        mappings[step->new_mapping].is_private = step->flags == MAP_PRIVATE;
        break;
    case CALL_munmap:
        mappings[step->mapping] = (struct use){0};
        break;
    default:
        break;
    }
}

/* Whether the step's mount has published the file when the step ends. */
static bool publishes(const struct step *step, struct use use, bool was_changed)
{
    switch (step->call) {
    case CALL_put:
    case CALL_append:
        return step->size > 0;
    case CALL_close: /* of an emptied file: a moment later */
        return use.has_written && plain_stat(use.file).st_size > 0;
    case CALL_flock:
        return use.lock != 0 && (step->flags & LOCK_UN) && !use.file->stored_by[mount_of(step)];
    case CALL_msync:
        return !use.is_private;
    case CALL_truncate:
    case CALL_chmod: /* at once, or with what else was changed */
        return !was_changed;
    default:
        return effects[step->call] & PUBLISHES;
    }
}

/* Locks of an open file go when the kernel releases it, which no call waits for. A look at the
 * whole tree takes longer than that. */
static void note_locks(struct between *between, const struct step *step, struct use use)
{
    struct file *file = use.file;
    unsigned mount = mount_of(step);
    for (size_t i = 0; step->call == CALL_tree && i < between->files_count; i++)
        memset(between->files[i].is_releasing, 0, sizeof between->files[i].is_releasing);
    if (file == NULL)
        return;
    if (step->call == CALL_flock && (!(step->flags & LOCK_UN) || use.lock != 0))
        file->was_exclusive[mount] = step->flags & LOCK_EX;
    if (step->call == CALL_flock || step->call == CALL_lock_open)
        file->was_locked[mount] = true;
    if ((step->call == CALL_close || step->call == CALL_munmap) && file->was_locked[mount])
        file->is_releasing[mount] = true;
}

static void note_published(struct file *file, unsigned mount, unsigned step)
{
    file->is_changed[mount] = file->is_behind[mount] = file->is_owed[mount] = false;
    file->stored_by[mount] = 0;
    file->published[mount] = step;
}

/* What a process has changed through a mapping under an exclusive lock is for who locks next. */
static void note_stores(const struct step *step, struct use use)
{
    struct file *file = use.file;
    unsigned mount = mount_of(step), process = 1u << step->process;
    if (effects_of(step) & CHANGES)
        file->is_owed[mount] = false;
    if (step->call == CALL_store)
        file->stored_by[mount] |= process;
    if (step->call != CALL_flock)
        return;
    if (!(step->flags & LOCK_UN) && file->is_owed[1 - mount])
        note_published(file, 1 - mount, step->number - 1);
    if ((step->flags & LOCK_UN) && use.lock == LOCK_EX && file->stored_by[mount] == process)
        file->is_owed[mount] = true;
}

void between_note(struct between *between, const struct step *step, const struct result *plain)
{
    struct use use = use_of(between, step);
    unsigned effect = effects_of(step), mount = mount_of(step);
    if (plain->error != 0)
        return;
    if (between->unlinked != NULL)
        between->unlinked->is_removed[mount] = true;
    note_open(between, step, use);
    note_locks(between, step, use);
    if (use.file == NULL)
        return;
    struct file *file = use.file;
    bool was_changed = file->is_changed[mount];
    if ((effect & MAKES) && !between->was_there && plain_stat(file).st_size == 0)
        note_new(between, step);
    bool is_empty_write = takes(step, "$s") && step->size == 0 && !(effect & SEES);
    if ((effect & CHANGES) && takes(step, "$f") && !is_empty_write) /* no file system hears of it */
        between->files_of[step->process][step->file].has_written = true;
    if ((effect & CHANGES) && !was_changed) {
        file->is_changed[mount] = true;
        file->is_behind[mount] = use.since <= file->published[1 - mount];
    }
    note_stores(step, use);
    if (file->is_changed[mount] && publishes(step, use, was_changed))
        note_published(file, mount, step->number);
}

/* ---- a sequence ---- */

struct between *between_start(const int directories[DIRECTORIES])
{
    static struct between between;
    memset(&between, 0, sizeof between);
    memcpy(between.directories, directories, sizeof between.directories);
    return &between;
}

void between_end(struct between *between)
{
    for (size_t i = 0; i < between->files_count; i++)
        close(between->files[i].path);
}
