/* Takes a census of a tree that may be changing; see missed_file_check.h.
 *
 * A file can escape a walk only by a rename, which changes the times of its directories. So the
 * census walks the whole tree again and again, and ends if no directory has changed since the
 * previous walk.
 *
 * Some trees never get there, because their *busy* directories change all the time. Between the
 * full walks, the census therefore lists only those, PROBES times in quick succession. A file that
 * moves among them at random escapes one probe with a probability of at most 1/e, and all of them
 * with one in nine million. The census then ends unless a file may have escaped through another
 * directory: one that has changed although it has the same names, or that has received a known
 * file. If that goes on for FULL_WALKS_MAX walks, the census is in doubt. */
#include "client/walks/missed_file_check.h"

#include "base/hash.h"
#include "base/external_sorter.h"
#include "client/spill_file.h"
#include "client/walks/blocking_tree_walk.h"

#include <stdlib.h>

enum { PROBES = 16, FULL_WALKS_MAX = 6 };

#define REMEDY "try again, or turn snapshots on (toystore config history on)"

enum object_state { OBJECT_UNCOPIED, OBJECT_COPIED, OBJECT_REPORTED };

struct object {
    uint32_t first_walk; /* number of full walks begun when the file was first seen */
    uint32_t state;      /* enum object_state */
};

/* A directory as the last full walk that has listed it found it. */
struct directory {
    struct timespec mtime, ctime;
    uint64_t digest; /* hash of the directory's names and their inode numbers */
    uint32_t walk;
    bool is_busy;     /* true if the directory has changed during the census */
    bool is_probed;   /* true if the directory, or one below it, has changed */
    bool has_arrival; /* true if a file seen in an earlier walk has moved into it */
};

/* One census in progress. */
struct taker {
    struct census *census;
    struct census *earlier; /* NULL, or the census whose uncopied objects are to be reported */
    unsigned reported;
    struct scratch_map directories; /* inode number -> struct directory */
    struct scratch_map places; /* set of the pairs of inode numbers of an entry and its directory */
    uint32_t walks;            /* number of full walks begun */
    bool has_change;           /* true if the last full walk found a changed directory */

    struct level {
        uint64_t inode;
        struct directory found;
    } *levels; /* the directories that the full walk is in, by depth */
    size_t level_capacity;
};

static bool read_record(struct scratch_map *map, uint64_t inode, void *ret, size_t size)
{
    struct slice value;
    bool exists = scratch_map_get(map, BYTES_OF(inode), &value);
    if (exists)
        sorter_value_take(value, ret, size);
    return exists;
}

static void set_doubt(struct census *census, const char *path, const char *cause)
{
    free(census->doubt_path);
    free(census->doubt_cause);
    census->doubt_path = path != NULL ? base_string(slice_str(*path ? path : ".")) : NULL;
    census->doubt_cause = path != NULL ? base_string(slice_str(cause)) : NULL;
}

/* Changes the state of an object that is OBJECT_UNCOPIED. Returns false if there is none. */
static bool settle_object(struct census *census, uint64_t inode, enum object_state state)
{
    struct object object;
    if (!read_record(&census->objects, inode, &object, sizeof object) ||
        object.state != OBJECT_UNCOPIED)
        return false;
    object.state = state;
    scratch_map_put(&census->objects, BYTES_OF(inode), BYTES_OF(object));
    census->uncopied--;
    return true;
}

/* Adds the step's entry to the census. Returns true if it was known before this full walk. */
static bool add_object(struct taker *taker, const struct walk_step *step)
{
    struct census *census = taker->census;
    uint64_t inode = step->entry->attr.st_ino;
    struct object object = {.first_walk = taker->walks};
    if (read_record(&census->objects, inode, &object, sizeof object))
        return object.first_walk < taker->walks;
    scratch_map_put(&census->objects, BYTES_OF(inode), BYTES_OF(object));
    census->uncopied++;
    if (taker->earlier != NULL && settle_object(taker->earlier, inode, OBJECT_REPORTED)) {
        report_path(step->path, "was renamed each time that it was to be read; " REMEDY);
        taker->reported++;
    }
    return false;
}

/* Returns true if the step is the first one for an entry that a copy should have. */
static bool is_object(const struct walk_step *step)
{
    return step->depth > 0 && step->event != WALK_LEAVE && !S_ISSOCK(step->entry->attr.st_mode) &&
           (step->failure == NULL || step->failure->error != -ENOENT);
}

/* Returns false, and sets the doubt, if entries are unknown that a copy could read. The copy has
 * its own rules for data that is corrupt or lost. */
static bool check_step(struct census *census, const struct walk_step *step)
{
    const struct reply *failure = step->failure;
    if (failure == NULL || failure->error == -ENOENT ||
        (step->event == WALK_UNREADABLE && failure->status == TOYSTORE_IO))
        return true;
    set_doubt(census, step->path, failure->why);
    return false;
}

/* ---- full walks ---- */

static bool same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static void add_entry(struct taker *taker, const struct walk_step *step)
{
    assert(taker->levels != NULL); /* its directory was entered */
    struct level *parent = &taker->levels[step->depth - 1];
    uint64_t place[] = {step->entry->attr.st_ino, parent->inode};
    bool was_known = add_object(taker, step);
    parent->found.digest += hash64_seeded(slice_str(step->entry->name), place[0]);
    if (scratch_map_get(&taker->places, BYTES_OF(place), NULL))
        return;
    scratch_map_put(&taker->places, BYTES_OF(place), slice_str(""));
    parent->found.has_arrival |= was_known;
}

static void enter_directory(struct taker *taker, const struct walk_step *step)
{
    const struct stat *attr = &step->entry->attr;
    ARRAY_RESERVE(taker->levels, step->depth, taker->level_capacity, 16);
    taker->levels[step->depth] = (struct level){
        attr->st_ino, {.mtime = attr->st_mtim, .ctime = attr->st_ctim, .walk = taker->walks}};
}

static void leave_directory(struct taker *taker, const struct walk_step *step)
{
    assert(taker->levels != NULL);
    struct level *level = &taker->levels[step->depth];
    struct directory *now = &level->found, old = {0};
    bool was_known = read_record(&taker->directories, level->inode, &old, sizeof old);
    bool has_same_names = was_known && old.digest == now->digest;
    bool has_changed = taker->walks > 1 && !(has_same_names && same_time(old.mtime, now->mtime) &&
                                             same_time(old.ctime, now->ctime));
    if (has_changed && !old.is_busy && (has_same_names || now->has_arrival))
        set_doubt(taker->census, step->path, "names keep changing here and elsewhere; " REMEDY);
    taker->has_change |= has_changed;
    now->is_busy = old.is_busy || has_changed;
    now->is_probed |= now->is_busy;
    if (step->depth > 0)
        level[-1].found.is_probed |= now->is_probed;
    scratch_map_put(&taker->directories, BYTES_OF(level->inode), BYTES_OF(*now));
}

/* Lists the whole tree, and compares each directory with the previous full walk. Returns false if
 * a part could not be listed. */
static bool walk_all(struct taker *taker)
{
    struct census *census = taker->census;
    struct walk walk;
    const struct walk_step *step;
    taker->walks++;
    taker->has_change = false;
    set_doubt(census, NULL, NULL);
    walk_begin(&walk, census->io, (struct vfs_path){.at = census->top},
               (struct walk_options){.detail = VFS_LIST_NAMES});
    while ((step = walk_next(&walk)) != NULL && check_step(census, step)) {
        if (is_object(step))
            add_entry(taker, step);
        if (step->event == WALK_ENTER)
            enter_directory(taker, step);
        else if (step->event == WALK_LEAVE)
            leave_directory(taker, step);
    }
    walk_end(&walk);
    return step == NULL && !store_io_failed(census->io) && !spill_has_failed();
}

/* ---- probes ---- */

/* Leaves out the directories in which the last full walk has found nothing busy. */
static bool probe_wants(void *arg, const char *path, const struct vfs_entry *entry)
{
    struct taker *taker = arg;
    struct directory known;
    (void)path;
    return !S_ISDIR(entry->attr.st_mode) ||
           !read_record(&taker->directories, entry->attr.st_ino, &known, sizeof known) ||
           known.walk != taker->walks || known.is_probed;
}

/* Lists the busy directories once. Returns false if a part could not be listed. */
static bool probe(struct taker *taker)
{
    struct census *census = taker->census;
    struct walk walk;
    const struct walk_step *step;
    walk_begin(&walk, census->io, (struct vfs_path){.at = census->top},
               (struct walk_options){.detail = VFS_LIST_NAMES, .wants = probe_wants, .arg = taker});
    while ((step = walk_next(&walk)) != NULL && check_step(census, step))
        if (is_object(step))
            add_object(taker, step);
    walk_end(&walk);
    return step == NULL && !store_io_failed(census->io);
}

/* ---- the census ---- */

static void walk_until_certain(struct taker *taker)
{
    struct census *census = taker->census;
    if (!walk_all(taker))
        return;
    for (bool has_probed = false;; has_probed = true) {
        /* After this wait, directory times show every rename that overlapped the listings. */
        store_io_sleep(census->io, directory_time_lag_ms);
        if (!walk_all(taker) || !taker->has_change || (has_probed && census->doubt_path == NULL) ||
            taker->walks == FULL_WALKS_MAX)
            return;
        for (unsigned i = 0; i < PROBES; i++)
            if (!probe(taker))
                return;
    }
}

/* Takes a census, and returns the number of uncopied objects of `earlier` that it has printed. */
static unsigned take(struct census *ret, struct store_io *io, struct vfs_node *top,
                     struct census *earlier)
{
    *ret = (struct census){.io = io, .top = top, .objects.scratch = spill_space()};
    struct taker taker = {.census = ret,
                          .earlier = earlier,
                          .directories.scratch = spill_space(),
                          .places.scratch = spill_space()};
    walk_until_certain(&taker);
    scratch_map_free(&taker.directories);
    scratch_map_free(&taker.places);
    free(taker.levels);
    return taker.reported;
}

void census_take(struct census *ret, struct store_io *io, struct vfs_node *top)
{
    take(ret, io, top, NULL);
}

void census_note_copied(struct census *census, uint64_t inode)
{
    settle_object(census, inode, OBJECT_COPIED);
}

static unsigned report_doubt(const struct census *census)
{
    if (census->doubt_path == NULL)
        return 0;
    char *why = base_format("renamed files may be missing: %s", census->doubt_cause);
    report_path(census->doubt_path, why);
    free(why);
    return 1;
}

unsigned census_report_missed(struct census *census)
{
    unsigned failures = report_doubt(census);
    if (census->uncopied > 0 && !store_io_failed(census->io)) {
        struct census later;
        failures += take(&later, census->io, census->top, census);
        if (census->doubt_path == NULL && census->uncopied > 0)
            failures += report_doubt(&later);
        census_free(&later);
    }
    return failures + (failures == 0 && (store_io_failed(census->io) || spill_has_failed()));
}

void census_free(struct census *census)
{
    if (census->io != NULL)
        scratch_map_free(&census->objects);
    set_doubt(census, NULL, NULL);
}
