/* Watch discovery; see watch_scan.h. Watches belong to a process, and are found in three ways:
 *
 * 1. Adding a watch looks the file up. So a process is inspected shortly after each of its
 *    requests, and then at doubling intervals, since the request may have been slow.
 * 2. A child inherits the watches of its parent. When an inspected process ends or drops watches,
 *    as a daemon's parent does, all processes that are new since the last scan are inspected.
 * 3. The kernel may add a watch from cached attributes, without a request of that process. So all
 *    processes are scanned every few seconds while the mount is in use, and every 40 ms while
 *    the kernel caches directory entries. A scan skips the processes that have not run.
 *
 * Each result says since when the watch may have existed, so that changes in between are reported
 * too. Each of the three pauses for COST times the CPU time that it last took. */
#include "mount/notify/watch_scan.h"
#include "mount/calling_process.h"
#include "mount/procfs_access.h"

#include "base/clock.h"
#include "base/map.h"

#include <dirent.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

enum { PROCESSES_MAX = 8192, THREAD_SLOTS = 256, COST = 200 };
enum { HURRIED_COST = 20 }; /* frequent scans may take a twentieth of a core */

#define MS              1000000ull
#define SOON_NS         (10 * MS)
#define CACHED_NS       (50 * MS) /* after a request, the kernel may add watches without another */
#define INTERVAL_NS_MAX (1000 * MS)     /* between inspections of a busy process without watches */
#define INTERVAL_WATCHER_NS (100 * MS)  /* the same, with watches */
#define IDLE_WATCHER_NS     (2000 * MS) /* between inspections of an idle process with watches */
#define FORGET_NS           (60000 * MS)
#define FULL_SCAN_NS        (2000 * MS)
#define HURRIED_SCAN_NS     (40 * MS)
#define TICK_NS             (10 * MS)   /* the CPU time of a running process can lag by this much */
#define THREAD_SLOT_NS      (2000 * MS) /* thread ids are not reused this quickly */

struct process {
    uint32_t pid;
    /* True if the process has ended; its watches count until the next scan for children that
     * inherit them. */
    bool ended;
    uint64_t due_ns; /* time of the next inspection; 0: none is planned */
    uint64_t inspected_ns, interval_ns, request_ns;
    int64_t since_ns; /* wall clock: a watch that is not in `list` was added after this */
    struct watch_list list;
};

struct scan {
    uint64_t due_ns; /* time of the next scan; 0: none is planned */
    uint64_t not_before_ns;
    int64_t since_ns; /* wall clock: the watches that the scan searches for were added after this */
};

struct thread_slot {
    uint32_t thread, process;
    uint64_t until_ns;
};

/* A process as the last scan saw it. */
struct scanned {
    uint32_t pid;
    uint64_t cpu_ns; /* the process's CPU time before its watches were read; 0: unknown */
};

struct watch_scan {
    struct watch_scan_config config;
    struct thread_slot
        threads[THREAD_SLOTS]; /* a cache of process_of(), for watch_scan_note_request() */
    pthread_t thread;
    /* These belong to `thread`. */
    struct scanned *scanned; /* the scanned processes, by ascending pid */
    size_t scanned_count;
    bool differs, denied;
    int64_t differs_since_ns;

    pthread_mutex_t calling; /* held during a callback; setting `ending` needs both mutexes */
    pthread_mutex_t mutex;   /* protects all below */
    pthread_cond_t changed;
    struct map processes; /* pid -> struct process; only `thread` removes entries */
    struct scan children, full;
    uint64_t request_ns;
    uint64_t hurried_until_ns; /* a full scan that begins before this is soon repeated */
    uint64_t paid_until_ns;    /* the full scans so far fit into HURRIED_COST by this time */
    bool ending;
};

static int64_t wall_ns(void)
{
    return (int64_t)clock_ns(CLOCK_REALTIME);
}

/* ---- the table of processes; the mutex is held ---- */

/* Returns the table's entry for `pid`, adding one if needed. Returns NULL if the table is full; the
 * full scan then finds the watches later. */
static struct process *process_get(struct watch_scan *watchers, uint32_t pid)
{
    struct slice key = slice_of(&pid, sizeof pid);
    struct process *process = map_get(&watchers->processes, key);
    if (process || watchers->processes.count == PROCESSES_MAX)
        return process;
    process = base_alloc(sizeof *process);
    process->pid = pid;
    map_put(&watchers->processes, key, process);
    return process;
}

static void process_free(struct watch_scan *watchers, struct process *process)
{
    map_remove(&watchers->processes, slice_of(&process->pid, sizeof process->pid));
    free(process->list.watches);
    free(process);
}

/* Returns an array of the processes that have ended (if `ended`), or else of those that are due for
 * inspection. The caller frees the array. */
static struct process **processes_select(const struct watch_scan *watchers, bool ended,
                                         size_t *ret_count)
{
    struct process **selected =
        base_alloc((watchers->processes.count + 1) * sizeof(struct process *));
    uint64_t now_ns = clock_ns(CLOCK_MONOTONIC);
    *ret_count = 0;
    MAP_VALUES (struct process, process, &watchers->processes)
        if (ended ? process->ended : process->due_ns != 0 && process->due_ns <= now_ns)
            selected[(*ret_count)++] = process;
    return selected;
}

static void wake_at(struct watch_scan *watchers, uint64_t *due_ns, uint64_t at_ns)
{
    if (*due_ns != 0 && *due_ns <= at_ns)
        return;
    *due_ns = at_ns;
    pthread_cond_signal(&watchers->changed);
}

static void scan_plan(struct watch_scan *watchers, struct scan *scan, uint64_t at_ns,
                      int64_t since_ns)
{
    if (scan->due_ns == 0 || since_ns < scan->since_ns)
        scan->since_ns = since_ns;
    wake_at(watchers, &scan->due_ns, max_u64(at_ns, scan->not_before_ns));
}

bool watch_scan_note_request(struct watch_scan *watchers, uint32_t thread)
{
    uint64_t now_ns = clock_ns(CLOCK_MONOTONIC);
    struct thread_slot *slot = &watchers->threads[thread % THREAD_SLOTS];
    if (slot->thread != thread || now_ns >= slot->until_ns)
        *slot = (struct thread_slot){thread, process_of(thread), now_ns + THREAD_SLOT_NS};
    pthread_mutex_lock(&watchers->mutex);
    struct process *process = slot->process ? process_get(watchers, slot->process) : NULL;
    if (process) {
        /* The last inspection has seen all watches that earlier requests led to. */
        if (process->request_ns == 0 || process->inspected_ns > process->request_ns + CACHED_NS)
            process->since_ns = wall_ns();
        process->request_ns = now_ns;
        process->ended = false;
        wake_at(watchers, &process->due_ns,
                max_u64(now_ns + SOON_NS, process->inspected_ns + process->interval_ns));
    }
    watchers->request_ns = now_ns;
    if (watchers->full.due_ns == 0)
        scan_plan(watchers, &watchers->full, now_ns + CACHED_NS, wall_ns());
    pthread_mutex_unlock(&watchers->mutex);
    return slot->process != 0;
}

bool watch_scan_hurry(struct watch_scan *watchers, unsigned ms)
{
    uint64_t now_ns = clock_ns(CLOCK_MONOTONIC), soon_ns = now_ns + HURRIED_SCAN_NS;
    pthread_mutex_lock(&watchers->mutex);
    bool affordable = watchers->paid_until_ns <= soon_ns;
    if (affordable) {
        watchers->hurried_until_ns = now_ns + ms * MS + CACHED_NS;
        watchers->full.not_before_ns = 0;
        scan_plan(watchers, &watchers->full, soon_ns, wall_ns());
    }
    pthread_mutex_unlock(&watchers->mutex);
    return affordable;
}

/* ---- inspecting; the mutex is held, but released while /proc is read ---- */

static void note_difference(struct watch_scan *watchers, int64_t since_ns)
{
    if (!watchers->differs || since_ns < watchers->differs_since_ns)
        watchers->differs_since_ns = since_ns;
    watchers->differs = true;
}

static void process_plan(struct watch_scan *watchers, struct process *process, bool differs,
                         uint64_t cost_ns)
{
    uint64_t now_ns = process->inspected_ns,
             idle_ns = now_ns - min_u64(now_ns, process->request_ns);
    bool watches = process->list.count > 0;
    if (!watches && idle_ns > FORGET_NS) {
        process_free(watchers, process);
        return;
    }
    uint64_t most_ns = watches ? INTERVAL_WATCHER_NS : INTERVAL_NS_MAX;
    process->interval_ns = differs ? SOON_NS : min_u64(2 * process->interval_ns + SOON_NS, most_ns);
    process->interval_ns = max_u64(process->interval_ns, cost_ns * COST);
    uint64_t wait_ns = watches ? min_u64(idle_ns, IDLE_WATCHER_NS) : idle_ns;
    wake_at(watchers, &process->due_ns, now_ns + max_u64(wait_ns, process->interval_ns));
}

/* Rereads the watches of a process from /proc, notes whether they have changed, and schedules its
 * next inspection. Frees the entry of a process that is long idle and has no watches. */
static void process_inspect(struct watch_scan *watchers, struct process *process)
{
    struct watch_list list = {0};
    uint64_t begun_cpu_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID);
    int64_t begun_wall_ns = wall_ns(), since_ns = process->since_ns;
    process->due_ns = 0;
    pthread_mutex_unlock(&watchers->mutex);
    enum watch_list_result result = watch_list_read(&list, process->pid, watchers->config.device);
    if (result == WATCH_LIST_DENIED && !watchers->denied) {
        watchers->denied = true;
        pthread_mutex_lock(&watchers->calling);
        if (!watchers->ending)
            watchers->config.denied(watchers->config.arg, process->pid);
        pthread_mutex_unlock(&watchers->calling);
    }
    pthread_mutex_lock(&watchers->mutex);
    process->inspected_ns = clock_ns(CLOCK_MONOTONIC);
    if (result == WATCH_LIST_ENDED || list.count < process->list.count)
        scan_plan(watchers, &watchers->children, process->inspected_ns, since_ns);
    if (result == WATCH_LIST_ENDED) {
        process->ended = true;
        free(list.watches);
        return;
    }
    bool differs = !watch_list_equal(&list, &process->list);
    if (differs)
        note_difference(watchers, since_ns);
    free(process->list.watches);
    process->list = list;
    process->since_ns = begun_wall_ns;
    process_plan(watchers, process, differs, clock_ns(CLOCK_THREAD_CPUTIME_ID) - begun_cpu_ns);
}

static void inspect_due(struct watch_scan *watchers)
{
    size_t count;
    struct process **due = processes_select(watchers, false, &count);
    for (size_t i = 0; i < count; i++)
        process_inspect(watchers, due[i]);
    free(due);
}

/* ---- scanning ---- */

static int compare_pids(const void *a, const void *b)
{
    uint32_t first = ((const struct scanned *)a)->pid, second = ((const struct scanned *)b)->pid;
    return (first > second) - (first < second);
}

/* Returns the CPU time of a process, or 0 if it is unknown. */
static uint64_t process_cpu_ns(uint32_t pid)
{
    clockid_t clock;
    struct timespec used;
    if (clock_getcpuclockid((pid_t)pid, &clock) != 0 || clock_gettime(clock, &used) != 0)
        return 0;
    return (uint64_t)used.tv_sec * 1000000000u + (uint64_t)used.tv_nsec;
}

/* Storage nodes and mounts watch nothing, but are always busy, and have many files open. */
static bool is_toystore(uint32_t pid)
{
    char name[32];
    FILE *file = proc_fopen_of(pid, "comm");
    bool is_ours = file != NULL && fgets(name, sizeof name, file) != NULL &&
                   (strcmp(name, "toystored\n") == 0 || strcmp(name, "mount.toystore\n") == 0);
    if (file != NULL)
        fclose(file);
    return is_ours;
}

/* Reads the watches of `pid`. If it has any, and they differ from the recorded ones, adds the
 * process to the table and inspects it. Call it without the mutex. */
static void scan_process(struct watch_scan *watchers, uint32_t pid, int64_t since_ns)
{
    struct watch_list list = {0};
    if (is_toystore(pid))
        return;
    watch_list_read(&list, pid, watchers->config.device);
    pthread_mutex_lock(&watchers->mutex);
    struct process *process = list.count > 0 ? process_get(watchers, pid) : NULL;
    if (process && !watch_list_equal(&list, &process->list)) {
        process->ended = false;
        if (process->request_ns == 0 || process->since_ns < since_ns)
            process->since_ns = since_ns;
        process_inspect(watchers, process);
    }
    pthread_mutex_unlock(&watchers->mutex);
    free(list.watches);
}

/* Looks for watches in the processes that are new since the last scan, and with `full` also in
 * those that have run since. Call it without the mutex. */
static void scan_processes(struct watch_scan *watchers, bool full, int64_t since_ns)
{
    struct scanned *all = NULL;
    size_t count = 0;
    DIR *processes = proc_matches_pids() ? proc_opendir(".") : NULL;
    const struct dirent *entry;
    while (processes && (entry = readdir(processes)) != NULL) {
        struct scanned now = {.pid = (uint32_t)strtoul(entry->d_name, NULL, 10)};
        const struct scanned *before = NULL;
        if (now.pid == 0)
            continue;
        if (watchers->scanned_count > 0)
            before =
                bsearch(&now, watchers->scanned, watchers->scanned_count, sizeof now, compare_pids);
        now.cpu_ns = before && !full ? before->cpu_ns : process_cpu_ns(now.pid);
        if ((count & (count + 1)) == 0) /* double the array */
            all = base_realloc(all, (2 * count + 2) * sizeof now);
        all[count++] = now;
        if (before == NULL || (full && (now.cpu_ns == 0 || now.cpu_ns != before->cpu_ns)))
            scan_process(watchers, now.pid, since_ns);
    }
    if (processes)
        closedir(processes);
    free(watchers->scanned);
    watchers->scanned = all;
    watchers->scanned_count = count;
}

static void forget_ended(struct watch_scan *watchers)
{
    size_t count;
    struct process **ended = processes_select(watchers, true, &count);
    for (size_t i = 0; i < count; i++) {
        if (ended[i]->list.count > 0)
            note_difference(watchers, wall_ns());
        process_free(watchers, ended[i]);
    }
    free(ended);
}

/* Runs the full scan of /proc or the scan for new child processes, forgets ended processes, and
 * sets the earliest time of the next scan. A full scan also finds inherited watches, so it replaces
 * a planned scan for them. */
static void scan_run(struct watch_scan *watchers, struct scan *scan)
{
    bool full = scan == &watchers->full;
    uint64_t begun_ns = clock_ns(CLOCK_MONOTONIC), begun_cpu_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID);
    int64_t begun_wall_ns = wall_ns(), since_ns = scan->since_ns;
    if (watchers->children.due_ns != 0 && watchers->children.since_ns < since_ns)
        since_ns = watchers->children.since_ns;
    watchers->children.due_ns = 0;
    pthread_mutex_unlock(&watchers->mutex);
    scan_processes(watchers, full, since_ns);
    pthread_mutex_lock(&watchers->mutex);
    forget_ended(watchers);
    uint64_t now_ns = clock_ns(CLOCK_MONOTONIC);
    uint64_t cost_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID) - begun_cpu_ns;
    scan->not_before_ns = now_ns + max_u64(full ? FULL_SCAN_NS : SOON_NS, cost_ns * COST);
    if (!full)
        return;
    scan->due_ns = 0;
    watchers->paid_until_ns = max_u64(watchers->paid_until_ns, begun_ns) + cost_ns * HURRIED_COST;
    bool hurried = watchers->hurried_until_ns > begun_ns;
    if (hurried)
        scan->not_before_ns = now_ns + HURRIED_SCAN_NS;
    if (hurried || watchers->request_ns + CACHED_NS > begun_ns)
        scan_plan(watchers, scan, now_ns, begun_wall_ns - (int64_t)TICK_NS);
}

/* ---- the thread ---- */

static void report(struct watch_scan *watchers)
{
    size_t count = 0;
    MAP_EACH(entry, &watchers->processes)
    count += ((struct process *)entry->value)->list.count;
    struct feed_watch *watches = base_alloc((count + 1) * sizeof *watches);
    count = 0;
    MAP_EACH(entry, &watchers->processes)
    {
        const struct watch_list *list = &((struct process *)entry->value)->list;
        if (list->count > 0)
            memcpy(watches + count, list->watches, list->count * sizeof *watches);
        count += list->count;
    }
    watchers->differs = false;
    pthread_mutex_unlock(&watchers->mutex);
    pthread_mutex_lock(&watchers->calling);
    if (!watchers->ending)
        watchers->config.found(watchers->config.arg, watches, count, watchers->differs_since_ns);
    pthread_mutex_unlock(&watchers->calling);
    free(watches);
    pthread_mutex_lock(&watchers->mutex);
}

static uint64_t or_never(uint64_t due_ns)
{
    return due_ns ? due_ns : UINT64_MAX;
}

static uint64_t next_inspection_ns(const struct watch_scan *watchers)
{
    uint64_t due_ns = UINT64_MAX;
    MAP_EACH(entry, &watchers->processes)
    due_ns = min_u64(due_ns, or_never(((struct process *)entry->value)->due_ns));
    return due_ns;
}

static void wait_until(struct watch_scan *watchers, uint64_t at_ns)
{
    struct timespec at = {.tv_sec = (time_t)(at_ns / 1000000000),
                          .tv_nsec = (long)(at_ns % 1000000000)};
    if (at_ns == UINT64_MAX)
        pthread_cond_wait(&watchers->changed, &watchers->mutex);
    else
        pthread_cond_timedwait(&watchers->changed, &watchers->mutex, &at);
}

static void watch_scan_destroy(struct watch_scan *watchers)
{
    MAP_VALUES (struct process, process, &watchers->processes) {
        free(process->list.watches);
        free(process);
    }
    map_free(&watchers->processes);
    free(watchers->scanned);
    pthread_cond_destroy(&watchers->changed);
    pthread_mutex_destroy(&watchers->mutex);
    pthread_mutex_destroy(&watchers->calling);
    free(watchers);
}

static void *thread_main(void *arg)
{
    struct watch_scan *watchers = arg;
    proc_allow_waiting();
    pthread_mutex_lock(&watchers->mutex);
    if (watchers->config.resumed_ns != 0) { /* that worker may have missed the newest watches */
        watchers->full.since_ns = watchers->config.resumed_ns - (int64_t)FULL_SCAN_NS;
        note_difference(watchers, watchers->full.since_ns);
        scan_run(watchers, &watchers->full);
    }
    while (!watchers->ending) {
        uint64_t now_ns = clock_ns(CLOCK_MONOTONIC), inspection_ns = next_inspection_ns(watchers);
        uint64_t full_ns = or_never(watchers->full.due_ns),
                 children_ns = or_never(watchers->children.due_ns);
        uint64_t due_ns = min_u64(inspection_ns, min_u64(full_ns, children_ns));
        if (watchers->differs)
            report(watchers);
        else if (due_ns > now_ns)
            wait_until(watchers, due_ns);
        else if (due_ns == inspection_ns)
            inspect_due(watchers);
        else
            scan_run(watchers, due_ns == full_ns ? &watchers->full : &watchers->children);
    }
    pthread_mutex_unlock(&watchers->mutex);
    watch_scan_destroy(watchers);
    return NULL;
}

int watch_scan_new(const struct watch_scan_config *config, struct watch_scan **ret_watchers)
{
    struct watch_scan *watchers = base_alloc(sizeof *watchers);
    pthread_condattr_t monotonic;
    watchers->config = *config;
    pthread_mutex_init(&watchers->mutex, NULL);
    pthread_mutex_init(&watchers->calling, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&watchers->changed, &monotonic);
    pthread_condattr_destroy(&monotonic);
    int error = pthread_create(&watchers->thread, NULL, thread_main, watchers);
    if (error == 0) {
        *ret_watchers = watchers;
        return 0;
    }
    watch_scan_destroy(watchers);
    return -error;
}

/* The thread frees the state itself. It may be waiting for an exec, which waits for a reply that
 * only the next worker or the unmount will give. */
void watch_scan_free(struct watch_scan *watchers)
{
    pthread_detach(watchers->thread);
    pthread_mutex_lock(&watchers->mutex);
    pthread_mutex_lock(&watchers->calling);
    watchers->ending = true;
    pthread_mutex_unlock(&watchers->calling);
    pthread_cond_signal(&watchers->changed);
    pthread_mutex_unlock(&watchers->mutex);
}
