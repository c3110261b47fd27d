/* steps: a sequence of calls out of a seed, on few names and descriptors, so that they meet. Each
 * sequence draws first what it is about: only some kinds of calls, small or large files, one
 * process or several. That finds more than all kinds at once, and what it finds is shorter.
 *
 * It does not look at results: the same seed is the same sequence, whatever the file systems do. */
#include "mood.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>

const struct call_kind call_kinds[CALLS] = {
#define CALL(name, weight, text) {#name, weight, text},
#include "calls.def"
#undef CALL
};

/* What a descriptor must be good for. */
static unsigned needs(enum call call)
{
    switch (call) {
    case CALL_read:
    case CALL_pread:
    case CALL_copy:
        return OPEN | READABLE;
    case CALL_write:
    case CALL_pwrite:
    case CALL_writev:
    case CALL_ftruncate:
    case CALL_fallocate:
        return OPEN | WRITABLE;
    case CALL_mmap:
        return OPEN | READABLE | WRITABLE;
    default:
        return OPEN;
    }
}

static bool succeeds(struct mood *mood, const struct step *step)
{
    unsigned wanted = needs(step->call);
    if (strstr(call_kinds[step->call].text, "$f") != NULL &&
        (mood->files[step->process][step->file] & wanted) != wanted)
        return false;
    return guess_succeeds(&mood->guess, step);
}

static void note(struct mood *mood, const struct step *step)
{
    static const unsigned char good_for[] = {OPEN | READABLE, OPEN | WRITABLE,
                                             OPEN | READABLE | WRITABLE, OPEN};
    unsigned char *files = mood->files[step->process], *mappings = mood->mappings[step->process];
    switch (step->call) {
    case CALL_open:
        files[step->new_file] = step->flags & O_PATH ? OPEN : good_for[step->flags & O_ACCMODE];
        break;
    case CALL_tmpfile:
        files[step->new_file] = OPEN | READABLE | WRITABLE;
        break;
    case CALL_dup:
        files[step->new_file] = files[step->file];
        break;
    case CALL_close:
        files[step->file] = 0;
        break;
    case CALL_mmap:
        mappings[step->new_mapping] = OPEN;
        break;
    case CALL_munmap:
        mappings[step->mapping] = 0;
        break;
    case CALL_fork:
        memcpy(mood->files[step->child], files, FILES);
        memcpy(mood->mappings[step->child], mappings, MAPPINGS);
        break;
    default:
        break;
    }
    guess_note(&mood->guess, step);
}

static enum call draw_call(struct mood *mood)
{
    unsigned sum = 0, dice, call = 0;
    for (unsigned i = 0; i < CALLS; i++)
        sum += mood->weights[i];
    for (dice = below(mood, sum); dice >= mood->weights[call]; call++)
        dice -= mood->weights[call];
    return (enum call)call;
}

/* Mostly one that succeeds. */
static void draw_step(struct mood *mood, struct step *step)
{
    for (int tries = 0; tries < 1000; tries++) {
        *step = (struct step){.number = step->number, .call = draw_call(mood)};
        step->is_hasty = mood->is_hasty && !one_in(mood, 8);
        step->process = step->is_hasty ? mood->last_process : below(mood, mood->processes);
        step->user = one_in(mood, 2) ? below(mood, mood->users) : 0;
        if (!draw_arguments(mood, step))
            continue;
        if (succeeds(mood, step)) {
            note(mood, step);
            mood->last_process = step->process;
            return;
        }
        if (one_in(mood, 10))
            return;
    }
    step->call = CALL_tree; /* what is allowed needs what nothing makes */
}

/* Calls that have much to do with each other. Some faults need several of them in a row. */
enum { THEME_SIZE = 10 };
static const enum call themes[][THEME_SIZE] = {
    {CALL_link, CALL_rename, CALL_unlink, CALL_symlink, CALL_write, CALL_chmod, CALL_close,
     CALL_mkdir, CALL_give_name, CALL_setxattr},
    {CALL_read, CALL_pwrite, CALL_write, CALL_ftruncate, CALL_truncate, CALL_append, CALL_close,
     CALL_mmap, CALL_load, CALL_store},
    {CALL_chmod, CALL_fchmod, CALL_chown, CALL_fchown, CALL_write, CALL_truncate, CALL_access,
     CALL_mkdir, CALL_rename, CALL_utimensat},
};

static void allow(struct mood *mood, enum call call, unsigned times)
{
    mood->weights[call] = mood->wishes->allowed[call] ? times * call_kinds[call].weight : 0;
}

static void draw_calls(struct mood *mood)
{
    /* Without these nothing would be seen, or nothing be there. */
    static const enum call always[] = {CALL_put, CALL_cat, CALL_open, CALL_stat, CALL_tree};
    size_t theme = below(mood, 2 * COUNT(themes));
    for (int i = 0; i < (mood->wishes->is_old ? CALL_flock : CALLS); i++)
        if (one_in(mood, theme < COUNT(themes) ? 8 : 2))
            allow(mood, (enum call)i, 1);
    if (!one_in(mood, 8))
        mood->weights[CALL_pause] = 0; /* it takes long */
    for (size_t i = 0; i < COUNT(always); i++)
        allow(mood, always[i], 1);
    for (size_t i = 0; theme < COUNT(themes) && i < THEME_SIZE; i++)
        allow(mood, themes[theme][i], 2);
}

/* Files that stay open in one mount while their names change in the other one. */
static void draw_second(struct mood *mood)
{
    static const enum call calls[] = {CALL_open,   CALL_write,  CALL_fsync, CALL_close,
                                      CALL_rename, CALL_unlink, CALL_link};
    for (size_t i = 0; i < COUNT(calls); i++)
        allow(mood, calls[i], 2);
    if (mood->processes < 2)
        mood->processes = 2;
}

static void draw_mood(struct mood *mood)
{
    mood->processes = 1 + below(mood, PROCESSES);
    mood->users = one_in(mood, 3) && mood->wishes->has_users ? USERS : 1;
    mood->is_hasty = one_in(mood, 2);
    mood->names = 1 + below(mood, FILE_NAMES);
    mood->is_large = one_in(mood, 2);
    mood->seeks_holes = mood->is_large && one_in(mood, 4);
    draw_calls(mood);
    if (mood->wishes->has_second)
        draw_second(mood);
}

/* The other mount moves a file to the name that was made just now, and which it need not know.
 * false: there is nothing to do so with. */
static bool draw_replacement(struct mood *mood, const struct step *last, struct step *step)
{
    bool is_new = last->call == CALL_open && (last->flags & O_CREAT);
    if (!is_new || !mood->wishes->allowed[CALL_rename] || !one_in(mood, 3))
        return false;
    struct step drawn = {.number = step->number, .call = CALL_rename, .process = !last->process};
    for (int tries = 0; tries < 20; tries++) {
        if (!draw_arguments(mood, &drawn) || drawn.flags != 0)
            continue;
        drawn.other = last->name;
        if (strcmp(drawn.name, drawn.other) != 0 && succeeds(mood, &drawn)) {
            *step = drawn;
            note(mood, step);
            return true;
        }
    }
    return false;
}

/* At the end of a sequence for two mounts: all that a process may have open is synced. */
enum { SYNCS = PROCESSES * (FILES + MAPPINGS) };
static struct step sync_of(unsigned i)
{
    unsigned process = i / (FILES + MAPPINGS), slot = i % (FILES + MAPPINGS);
    if (slot < FILES)
        return (struct step){.call = CALL_fsync, .process = process, .file = slot};
    return (struct step){.call = CALL_msync, .process = process, .mapping = slot - FILES};
}

bool steps_draw(uint64_t seed, const struct wishes *wishes, struct step *steps, size_t count)
{
    struct mood mood = {.random = {seed}, .wishes = wishes};
    draw_mood(&mood);
    bool ticks = one_in(&mood, 8); /* it takes long, too */
    for (size_t i = 0; i < count; i++) {
        steps[i].number = (unsigned)i + 1;
        if (i > 0 && wishes->has_second && draw_replacement(&mood, &steps[i - 1], &steps[i]))
            continue;
        if (i > 0 || !wishes->allowed[CALL_mkdir]) {
            draw_step(&mood, &steps[i]);
        } else { /* or most names would lead nowhere */
            steps[i] = (struct step){.number = 1, .call = CALL_mkdir, .name = "d", .mode = 0777};
            note(&mood, &steps[i]);
        }
    }
    for (size_t i = 0; wishes->has_second && i < SYNCS && i + 2 < count; i++) {
        steps[count - 2 - i] = sync_of((unsigned)i);
        steps[count - 2 - i].number = (unsigned)(count - 1 - i);
    }
    steps[count - 1] = (struct step){.number = (unsigned)count, .call = CALL_tree};
    return ticks;
}

/* Whatever has become of their names: who takes a lock reads what both mounts have written. */
size_t steps_read_all(const struct wishes *wishes, struct step *steps, size_t count)
{
    if (!wishes->has_second || !wishes->allowed[CALL_flock] || !wishes->allowed[CALL_pread])
        return count;
    for (unsigned i = 0; i < PROCESSES * FILES && count + 2 <= STEPS_MAX; i++) {
        struct step step = {.process = i / FILES, .file = i % FILES, .size = BYTES_MAX / 2};
        for (size_t reads = 0; reads < 2; reads++) {
            step.call = reads ? CALL_pread : CALL_flock;
            step.flags = reads ? 0 : LOCK_SH | LOCK_NB;
            step.number = (unsigned)count + 1;
            steps[count++] = step;
        }
    }
    return count;
}
