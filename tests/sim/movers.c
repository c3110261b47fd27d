/* movers: mounts rename directories, let them change places, remove them, and make files in them,
 * while nodes, the mounts in them and the network fail (protocol/directory-rename.md#steps). When
 * all is quiet:
 *   - whatever was made, and acknowledged, is there: none of it stands below a directory that is
 * gone, or below itself, where nobody can reach it;
 *   - nothing is at two places;
 *   - the home of a directory says where it is. */
#include "sim/movers.h"
#include "fs/core/entries/rename_intent.h"
#include "fs/core/inodes/inode.h"

#include <stdio.h>
#include <stdlib.h>

enum { DEPTH_MAX = 12, DIRECTORIES_MAX = 400, PATH_SIZE = 16, PATIENCE_S = 60 };

enum mover_act { ACT_NOTE, ACT_MAKE, ACT_RENAME, ACT_EXCHANGE, ACT_REMOVE };

struct mover_worker {
    struct mover_mount *mount; /* NULL: it thinks */
    uint64_t since_us;
    enum mover_act act;
    unsigned note;
    const char *names[2];
    char paths[2][PATH_SIZE], *rest;
    uint64_t parents[2]; /* nodes, as the kernel has them */
    unsigned walks;      /* the path that it is walking */
};

static const struct fs_caller user = {.uid = 1000, .gid = 1000, .pid = 1};

uint64_t movers_between(struct sim *sim, uint64_t low, uint64_t high)
{
    return low + prng_below(&sim->movers->prng, high - low + 1);
}

void movers_new(struct sim *sim)
{
    sim->movers = base_alloc(sizeof *sim->movers);
    sim->movers->workers = base_alloc(MOVER_WORKERS * sizeof *sim->movers->workers);
    list_init(&sim->movers->mounts);
    prng_seed(&sim->movers->prng, ~sim->seed * 5);
}

void movers_hurry(struct sim *sim)
{
    sim->movers->hasty = true;
}

void movers_add_services(struct sim *sim)
{
    sim->movers->has_services = true;
}

void movers_free(struct movers *movers)
{
    if (movers == NULL)
        return;
    writers_free(movers->writers);
    delegators_free(movers->delegators);
    if (movers->workload != NULL)
        movers->workload->free(movers->state);
    buf_free(&movers->blocking.data);
    free(movers->workers);
    free(movers->look);
    free(movers);
}

struct mover_mount *movers_use_mount(struct sim *sim, unsigned node)
{
    struct movers *movers = sim->movers;
    if (!node_answers(&sim->nodes[node]))
        return NULL;
    if (movers->of_node[node] == NULL)
        movers->of_node[node] = mover_mount_new(sim, node);
    movers->of_node[node]->users++;
    return movers->of_node[node];
}

struct mover_mount *movers_use_any_mount(struct sim *sim)
{
    return movers_use_mount(sim, (unsigned)movers_between(sim, 0, sim->node_count - 1));
}

void movers_check_failure(struct sim *sim, const char *path, int error)
{
    const struct plan *plan = &sim->plan;
    if (plan->fault_every_us == 0 && plan->spike_chance == 0 && !plan->total_loss && !sim->healed)
        sim_fail(sim, "a call for %s fails in a healthy cluster: %s", path, strerror(-error));
}

/* ---- workers ---- */

static void begin(struct sim *sim, struct sim_event *event);

static void rest_a_while(struct sim *sim, struct mover_worker *worker)
{
    if (worker->mount)
        worker->mount->users--;
    worker->mount = NULL;
    uint64_t pause_us = movers_between(sim, 0, 9) == 0 ? movers_between(sim, 1, 900) * MS
                                                       : movers_between(sim, 0, 20 * MS);
    sim_at(sim, sim->now_us + 1 + pause_us, begin)->a = (uint64_t)(worker - sim->movers->workers);
}

static void go_on(struct sim *sim, struct sim_event *event);

static void acted(void *arg, const struct fs_answer *answer)
{
    struct mover_worker *worker = arg;
    struct sim *sim = worker->mount->sim;
    bool heard = answer->error == 0 && !worker->mount->dead;
    trace_say(sim, &sim->nodes[worker->mount->node], "worker %u: %d",
              (unsigned)(worker - sim->movers->workers), answer->error);
    struct mover_note *note = &sim->movers->notes[worker->note];
    note->told = note->told || (heard && worker->act == ACT_NOTE);
    bool renamed = heard && worker->act == ACT_RENAME;
    sim->movers->renamed += renamed;
    if (renamed && sim->movers->hasty && movers_between(sim, 0, 4) > 0)
        sim_at(sim, sim->now_us + 1, go_on)->a = (uint64_t)(worker - sim->movers->workers);
    else
        rest_a_while(sim, worker);
}

static void act(struct mover_worker *worker)
{
    struct fs *fs = worker->mount->fs;
    struct sim *sim = worker->mount->sim;
    uint64_t parent = worker->parents[0];
    char name[PATH_SIZE];
    static const char *const words[] = {"makes file", "makes", "renames", "exchanges", "removes"};
    trace_say(sim, &sim->nodes[worker->mount->node], "worker %u %s %s/%s (%u), %s/%s",
              (unsigned)(worker - sim->movers->workers), words[worker->act], worker->paths[0],
              worker->names[0], sim->movers->note_count, worker->paths[1], worker->names[1]);
    switch (worker->act) {
    case ACT_NOTE:
        worker->note = sim->movers->note_count++;
        snprintf(name, sizeof name, "note%u", worker->note);
        fs_mknod(fs, parent, name, S_IFREG | 0644, 0, user, acted, worker);
        break;
    case ACT_MAKE:
        fs_mkdir(fs, parent, worker->names[0], 0755, user, acted, worker);
        break;
    case ACT_REMOVE:
        fs_rmdir(fs, parent, worker->names[0], acted, worker);
        break;
    case ACT_RENAME:
    case ACT_EXCHANGE:
        fs_rename(fs, parent, worker->names[0], worker->parents[1], worker->names[1],
                  worker->act == ACT_EXCHANGE ? FS_RENAME_EXCHANGE : 0, acted, worker);
        break;
    }
}

static void looked_up(void *arg, const struct fs_answer *answer)
{
    (void)answer; /* the kernel looks at a name before it has it renamed */
    act(arg);
}

static void walk(struct mover_worker *worker);

static void walked(void *arg, const struct fs_answer *answer)
{
    struct mover_worker *worker = arg;
    if (answer->error == 0 && S_ISDIR(answer->attr.st_mode)) {
        worker->parents[worker->walks] = answer->node;
        walk(worker);
    } else {
        rest_a_while(worker->mount->sim, worker);
    }
}

static void walk(struct mover_worker *worker)
{
    const char *name = strsep(&worker->rest, "/");
    struct fs *fs = worker->mount->fs;
    if (name && *name) {
        fs_lookup(fs, worker->parents[worker->walks], name, user, walked, worker);
    } else if (++worker->walks == 1) {
        worker->rest = worker->paths[1];
        walk(worker);
    } else {
        fs_lookup(fs, worker->parents[0], worker->names[0], user, looked_up, worker);
    }
}

/* No names that other clients of the simulator use. */
static void draw(struct sim *sim, struct mover_worker *worker)
{
    static const char *const places[] = {"",    "",    "",      "p",   "q",   "s",  "t",
                                         "p/q", "q/p", "s/t/u", "t/q", "u/s", "p/x"};
    static const char *const names[] = {"p", "q", "s", "t", "u", "x", "y"};
    static const enum mover_act acts[] = {ACT_NOTE,   ACT_NOTE,   ACT_NOTE,     ACT_MAKE,
                                          ACT_MAKE,   ACT_RENAME, ACT_RENAME,   ACT_RENAME,
                                          ACT_RENAME, ACT_RENAME, ACT_EXCHANGE, ACT_REMOVE};
    *worker = (struct mover_worker){.since_us = sim->now_us, .parents = {FS_ROOT, FS_ROOT}};
    for (unsigned i = 0; i < 2; i++) {
        snprintf(worker->paths[i], PATH_SIZE, "%s",
                 places[movers_between(sim, 0, ARRAY_COUNT(places) - 1)]);
        worker->names[i] = names[movers_between(sim, 0, ARRAY_COUNT(names) - 1)];
    }
    worker->rest = worker->paths[0];
    worker->act = acts[movers_between(sim, 0, ARRAY_COUNT(acts) - 1)];
    if (worker->act == ACT_NOTE && sim->movers->note_count == MOVER_NOTES_MAX)
        worker->act = ACT_RENAME;
}

static void looked_up_both(void *arg, const struct fs_answer *answer)
{
    struct mover_worker *worker = arg;
    if (worker->act == ACT_NOTE && (answer->error < 0 || !S_ISDIR(answer->attr.st_mode))) {
        rest_a_while(worker->mount->sim, worker);
        return;
    }
    if (worker->act == ACT_NOTE)
        worker->parents[0] = answer->node;
    fs_lookup(worker->mount->fs, worker->parents[1], worker->names[1], user, looked_up, worker);
}

/* Back again, or with one of both names and another one, or below the new name. */
static void go_on(struct sim *sim, struct sim_event *event)
{
    struct mover_worker *worker = &sim->movers->workers[event->a], before = *worker;
    if (sim->movers->stopped || worker->mount->dead) {
        rest_a_while(sim, worker);
        return;
    }
    draw(sim, worker);
    worker->mount = before.mount;
    uint64_t way = movers_between(sim, 0, 4);
    unsigned first = worker->act == ACT_MAKE ? 0 : 1;
    worker->parents[0] = before.parents[first];
    worker->parents[1] = before.parents[!first];
    if (way != 0)
        worker->names[0] = before.names[first];
    if (way != 1)
        worker->names[1] = before.names[!first];
    if (way == 4)
        worker->act = ACT_RENAME;
    worker->paths[0][0] = worker->paths[1][0] = '\0';
    fs_lookup(worker->mount->fs, worker->parents[0], worker->names[0], user, looked_up_both,
              worker);
}

/* Workers meet in the mounts of a few nodes. */
static void begin(struct sim *sim, struct sim_event *event)
{
    struct movers *movers = sim->movers;
    struct mover_worker *worker = &movers->workers[event->a];
    unsigned number = (unsigned)movers_between(sim, 0, sim->node_count - 1);
    if (movers->stopped)
        return;
    if (!node_answers(&sim->nodes[number])) {
        rest_a_while(sim, worker);
        return;
    }
    if (movers->of_node[number] == NULL)
        movers->of_node[number] = mover_mount_new(sim, number);
    draw(sim, worker);
    worker->mount = movers->of_node[number];
    worker->mount->users++;
    walk(worker);
}

void movers_start_workers(struct sim *sim, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        rest_a_while(sim, &sim->movers->workers[i]);
}

void movers_prepare(struct sim *sim)
{
    const struct mover_workload *workload = sim->movers != NULL ? sim->movers->workload : NULL;
    if (workload != NULL && workload->prepare != NULL)
        workload->prepare(sim);
}

void movers_run(struct sim *sim)
{
    const struct mover_workload *workload = sim->movers != NULL ? sim->movers->workload : NULL;
    if (workload != NULL && workload->run != NULL)
        workload->run(sim);
}

void movers_start(struct sim *sim)
{
    if (sim->movers->workload) {
        if (sim->movers->workload->start)
            sim->movers->workload->start(sim);
        return;
    }
    if (sim->movers->writers) {
        writers_start(sim);
        return;
    }
    if (sim->movers->delegators) {
        delegators_start(sim);
        return;
    }
    movers_start_workers(sim, MOVER_WORKERS);
}

void movers_on_write(struct sim *sim, const struct sim_node *node, const struct batch *batch)
{
    if (sim->movers != NULL && sim->movers->delegators != NULL)
        delegators_on_write(sim, node, batch);
}

void movers_on_death(struct sim *sim, const struct sim_node *node)
{
    struct mover_mount *mount = sim->movers->of_node[node->index];
    LIST_ITEMS (struct mover_mount, other, &sim->movers->mounts, link)
        if (other != mount && other->node == node->index && !other->dead)
            mover_mount_die(other); /* a command, or a mount that is ending */
    if (mount == NULL)
        return;
    sim->movers->of_node[node->index] = NULL;
    if (sim->movers->delegators)
        delegators_on_death(sim, mount);
    mover_mount_die(mount);
    mover_mount_end(mount);
}

bool movers_has_open(const struct sim *sim, const struct sim_node *node,
                     const struct toystore_op *file)
{
    const struct mover_mount *mount = sim->movers ? sim->movers->of_node[node->index] : NULL;
    return mount != NULL && fs_process_has_file_open(mount->fs, file);
}

const char *movers_busy(struct sim *sim)
{
    sim->movers->stopped = true;
    for (unsigned i = 0; i < MOVER_WORKERS; i++)
        if (sim->movers->workers[i].mount != NULL)
            return "a rename, or what is made, does not end";
    const char *busy = sim->movers->writers ? writers_busy(sim) : NULL;
    if (sim->movers->delegators)
        busy = delegators_busy(sim);
    if (sim->movers->workload && sim->movers->workload->busy)
        busy = sim->movers->workload->busy(sim);
    if (busy)
        return busy;
    return movers_mounted(sim);
}

const char *movers_mounted(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++) {
        if (sim->movers->of_node[i] != NULL)
            mover_mount_end(sim->movers->of_node[i]);
        sim->movers->of_node[i] = NULL;
    }
    return list_empty(&sim->movers->mounts) ? NULL : "a mount does not end";
}

/* ---- when all is quiet ---- */

struct seen_directory {
    uint64_t node, ino;
    unsigned depth;
    char name[PATH_SIZE * 4];
};

struct mover_look {
    unsigned counted_files; /* by the workload, if it counts them */
    struct mover_mount *mount;
    struct seen_directory directories[DIRECTORIES_MAX];
    unsigned count, listed;
    uint64_t handle, offset;
    unsigned taken, files;
    bool ended;
};

static void look_on(struct mover_look *look);

static struct seen_directory *now_listed(struct mover_look *look)
{
    return &look->directories[look->listed];
}

static void note_directory(struct mover_look *look, const char *name, uint64_t ino)
{
    struct sim *sim = look->mount->sim;
    for (unsigned i = 0; i < look->count; i++)
        if (look->directories[i].ino == ino)
            sim_fail(sim, "a directory is at two places: %s and %s", look->directories[i].name,
                     name);
    if (look->count == DIRECTORIES_MAX || now_listed(look)->depth == DEPTH_MAX)
        sim_fail(sim, "there is no end of directories below one another");
    struct seen_directory *directory = &look->directories[look->count++];
    *directory = (struct seen_directory){.ino = ino, .depth = now_listed(look)->depth + 1};
    directory->node = now_listed(look)->node; /* of its parent, until it is looked up */
    snprintf(directory->name, sizeof directory->name, "%s", name);
}

static bool take_entry(void *arg, const char *name, const struct fs_entry *entry, uint64_t next)
{
    struct mover_look *look = arg;
    struct sim *sim = look->mount->sim;
    unsigned number;
    look->taken++;
    look->offset = next;
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return true;
    trace_say(sim, NULL, "%u: %s has %s", now_listed(look)->depth, now_listed(look)->name, name);
    writers_listed(sim, name);
    if (S_ISDIR(entry->attr.st_mode))
        note_directory(look, name, entry->attr.st_ino);
    else
        look->files++;
    if (sscanf(name, "note%u", &number) == 1 && sim->movers->notes[number].found++ > 0)
        sim_fail(sim, "%s is at two places", name);
    return true;
}

static void check_error(const struct mover_look *look, const struct fs_answer *answer,
                        const char *what)
{
    if (answer->error < 0)
        sim_fail(look->mount->sim, "when all is quiet %s %s says %s", what,
                 look->directories[look->listed].name, strerror(-answer->error));
}

static void list(struct mover_look *look);

static void listed(void *arg, const struct fs_answer *answer)
{
    struct mover_look *look = arg;
    check_error(look, answer, "a listing of");
    if (look->taken > 0) {
        list(look);
        return;
    }
    fs_releasedir(look->mount->fs, look->handle);
    look->listed++;
    look_on(look);
}

static void list(struct mover_look *look)
{
    look->taken = 0;
    fs_readdir(look->mount->fs, look->handle, look->offset, 0, take_entry, listed, look);
}

static void opened(void *arg, const struct fs_answer *answer)
{
    struct mover_look *look = arg;
    check_error(look, answer, "opendir of");
    look->handle = answer->handle;
    look->offset = 0;
    list(look);
}

static void home_read(void *arg, int error, struct slice key, const struct toystore_op *said)
{
    struct mover_look *look = arg;
    struct fs *fs = look->mount->fs;
    uint64_t node = now_listed(look)->node;
    (void)said;
    check_error(look, &(struct fs_answer){.error = error}, "the home of");
    if (key.size > 0 && !slice_equal(key, inode_key(inode_get(fs, node))))
        sim_fail(look->mount->sim, "%s is not where its home says: %.*s", now_listed(look)->name,
                 (int)key.size, (const char *)key.data);
    fs_opendir(fs, node, user, opened, look);
}

static void found(void *arg, const struct fs_answer *answer)
{
    struct mover_look *look = arg;
    check_error(look, answer, "a lookup of");
    now_listed(look)->node = answer->node;
    struct fs *fs = look->mount->fs;
    dir_location_read(fs, &inode_get(fs, answer->node)->seen.file, home_read, look);
}

static void check_notes(struct sim *sim)
{
    for (unsigned i = 0; i < sim->movers->note_count; i++)
        if (sim->movers->notes[i].told && sim->movers->notes[i].found == 0)
            sim_fail(sim, "note%u was made, and cannot be reached", i);
}

/* protocol/directory-usage.md#concurrent-renames: what members count for others is what a walk
 * finds, wherever directories have gone. */
static void summed(void *arg, const struct toystore_result *result)
{
    struct mover_look *look = arg;
    struct sim *sim = look->mount->sim;
    struct sums sums;
    look->ended = true;
    if (result->status == TOYSTORE_NO_METHOD) /* some members are older */
        return;
    if (result->status != TOYSTORE_OK || result->version_count != 1 ||
        !sums_decode(slice_from(result->versions[0].value), &sums))
        sim_fail(sim, "when all is quiet a count says %s", toystore_status_word(result->status));
    const struct mover_workload *workload = sim->movers->workload;
    unsigned files = workload != NULL && workload->count_files ? look->counted_files : look->files;
    if (sums.files != files || sums.directories != look->count - 1)
        sim_fail(sim, "%llu files and %llu directories are counted, where there are %u and %u",
                 (unsigned long long)sums.files, (unsigned long long)sums.directories, files,
                 look->count - 1);
}

static void sum(struct mover_look *look)
{
    struct toystore_request request = {.type = TOYSTORE_SUM};
    fs_submit(look->mount->fs, &request, summed, look);
}

static void look_on(struct mover_look *look)
{
    struct fs *fs = look->mount->fs;
    struct seen_directory *next = now_listed(look);
    if (look->listed == look->count) {
        check_notes(look->mount->sim);
        const struct movers *movers = look->mount->sim->movers;
        if (movers->writers || (movers->workload && movers->workload->makes_hard_links))
            look->ended = true;
        else
            sum(look);
    } else if (next->depth == 0) {
        fs_opendir(fs, FS_ROOT, user, opened, look);
    } else {
        fs_lookup(fs, next->node, next->name, user, found, look);
    }
}

const char *movers_unseen(struct sim *sim)
{
    struct movers *movers = sim->movers;
    if (movers->look == NULL) {
        unsigned number = (unsigned)movers_between(sim, 0, sim->node_count - 1);
        while (!node_answers(&sim->nodes[number]))
            number = (number + 1) % sim->node_count;
        if (movers->delegators)
            delegators_check_end(sim);
        movers->look = base_alloc(sizeof *movers->look);
        movers->look->mount = movers->of_node[number] = mover_mount_new(sim, number);
        movers->look->count = 1;
        movers->look->directories[0].node = FS_ROOT;
        if (movers->workload)
            movers->workload->verify(sim, movers->look->mount);
        if (movers->workload && movers->workload->count_files)
            movers->look->counted_files = movers->workload->count_files(movers->look->mount);
        look_on(movers->look);
    }
    if (!movers->look->ended)
        return "not everything was looked at";
    return movers->writers ? writers_unseen(sim, movers->look->mount) : NULL;
}
