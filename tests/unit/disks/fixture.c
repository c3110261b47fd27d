/* fixture: see fixture.h. */
#include "fixture.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "io/store/stores.h"

struct fixture fixture;

static char directory[200];
static uv_loop_t loop;
static struct workers *workers;
static struct readers *readers;
static bool uses_packs;
static struct {
    bool came, more;
    int status;
    uint64_t ticket;
    struct blob *bytes, *position;
    size_t pair_count;
} answer;

static const char *path_of(const char *name)
{
    static char path[400];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return path;
}

bool shell(const char *format, ...)
{
    char command[1000];
    va_list args;
    int used = snprintf(command, sizeof command, "cd '%s' && ", directory);
    va_start(args, format);
    vsnprintf(command + used, sizeof command - (size_t)used, format, args);
    va_end(args);
    return system(command) == 0;
}

void fault(const char *words)
{
    assert_true(shell("printf '%s' >fault.new && mv fault.new fault", words));
}

int set_up(void **state)
{
    const char *tmp = getenv("TMPDIR");
    (void)state;
    snprintf(directory, sizeof directory, "%s/toystore-disks.XXXXXX", tmp != NULL ? tmp : "/tmp");
    if (mkdtemp(directory) == NULL || mkdir(path_of("data"), 0700) < 0)
        return -1;
    fixture = (struct fixture){
        .probe_interval_ms = 1000, .node_id = 77, .wall_s = 1800000000, .standing = INDEX_ALONE};
    setenv("FAULTS_DIRECTORY", directory, 1);
    return setenv("FAULTS_FILE", path_of("fault"), 1);
}

int tear_down(void **state)
{
    (void)state;
    fault("");
    if (fixture.bodies != NULL)
        stop();
    blob_unref(&answer.bytes);
    blob_unref(&answer.position);
    return shell("cd / && rm -rf '%s'", directory) ? 0 : -1;
}

/* ---- starting and stopping ---- */

static void on_answer(void *arg, struct core_event *event)
{
    (void)arg;
    assert_false(answer.came);
    blob_unref(&answer.bytes);
    answer.came = true;
    answer.status = event->status;
    answer.ticket = event->ticket;
    answer.bytes = blob_ref(event->bytes);
    answer.pair_count = event->pair_count;
    answer.more = event->more;
    for (size_t i = 0; i < event->pair_count; i++) {
        assert_int_equal(event->pairs[i].value.size, key_of(0).size);
        blob_unref(&answer.position);
        answer.position = blob_copy(event->pairs[i].key);
    }
}

static void on_log(void *arg, int level, const char *line)
{
    (void)arg, (void)level;
    if (getenv("CLUSTER_LOG") != NULL)
        puts(line);
}

static void ignore(void *arg)
{
    (void)arg;
}

static bool is_unmounted(const char *path)
{
    char mark[500];
    snprintf(mark, sizeof mark, "%s.unmounted", path);
    return access(mark, F_OK) == 0;
}

static struct bodies_host open_host(const struct toystore_store_ops *ops)
{
    assert_int_equal(
        ops->open(path_of("data"), fixture.error, sizeof fixture.error, &fixture.store), 0);
    uv_loop_init(&loop);
    workers = workers_new(&loop);
    readers = readers_new(workers, fixture.store);
    uses_packs = ops == &store_rocksdb;
    return (struct bodies_host){fixture.store, workers, on_answer, on_log, ignore,
                                ignore,        ignore,  NULL,      readers};
}

int open_packs(const char *disks)
{
    char paths[8][400], data[400];
    const char *list[9] = {NULL};
    for (size_t i = 0; disks[i] != '\0'; i++) {
        snprintf(paths[i], sizeof paths[i], "%s/%c", directory, disks[i]);
        list[i] = paths[i];
    }
    struct bodies_host host = open_host(&store_rocksdb);
    static uint64_t starts;
    snprintf(data, sizeof data, "%s", path_of("data"));
    struct packs_options options = {.data = data,
                                    .disks = list,
                                    .cluster = "cluster",
                                    .node = "node",
                                    .node_id = fixture.node_id,
                                    .random_seed = ++starts,
                                    .probe_interval_ms = fixture.probe_interval_ms,
                                    .repaired = fixture.repaired,
                                    .is_witness = fixture.is_witness,
                                    .mounts = {is_unmounted, NULL}};
    int status = packs_open(&host, &options, &fixture.bodies, fixture.error, sizeof fixture.error);
    if (status < 0)
        crash();
    return status;
}

void start(const char *disks)
{
    if (open_packs(disks) < 0)
        fail_msg("%s", fixture.error);
    packs_set_standing(fixture.bodies, fixture.standing);
    packs_allow(fixture.bodies, fixture.node_id, fixture.reserve);
    settle();
}

void start_plain(void)
{
    struct bodies_host host = open_host(&store_memory);
    fixture.bodies = plain_bodies_new(&host);
}

static void close_handle(uv_handle_t *handle, void *arg)
{
    (void)arg;
    uv_close(handle, NULL);
}

void crash(void)
{
    if (uses_packs)
        packs_close(fixture.bodies);
    workers_stop(workers);
    uv_walk(&loop, close_handle, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    fixture.bodies->ops->free(fixture.bodies);
    fixture.bodies = NULL;
    readers_free(readers);
    workers_free(workers);
    fixture.store->ops->close(fixture.store);
}

void stop(void)
{
    if (uses_packs)
        packs_flush(fixture.bodies);
    crash();
}

void settle(void)
{
    uint64_t deadline_ms = monotonic_ms() + PATIENCE_MS;
    while (workers_wait(workers, deadline_ms))
        continue;
    assert_true(monotonic_ms() < deadline_ms);
}

/* The store needs no real sync: crash() loses none of its writes. */
void sync_store(void)
{
    packs_synced(fixture.bodies, packs_sync_begins(fixture.bodies));
    settle();
}

void tick(void)
{
    packs_tick(fixture.bodies, fixture.wall_s);
    while (continue_drains() == 0)
        continue;
    settle();
    sync_store();
}

/* ---- requests ---- */

struct slice key_of(unsigned number)
{
    static char key[40];
    snprintf(key, sizeof key, ".toystore/chunks/f/%08u", number);
    return slice_str(key);
}

static struct blob *content_of(unsigned number)
{
    struct blob *body = blob_new(number == 1000 ? PACK_BODY_MAX : BODY_SIZE + number % 7 * 1000);
    struct prng prng;
    prng_seed(&prng, number);
    prng_bytes(&prng, body->data, body->size);
    return body;
}

static void never_called(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)core, (void)event, (void)resume;
    fail();
}

/* A request that takes long gets ticks, as it would in a node. */
static int request(struct action action, struct slice key)
{
    enum body_call_kind kind = action.body_call.kind;
    bool is_answered = kind != BODY_UNSTAGE && kind != BODY_SCRUB;
    uint64_t deadline_ms = monotonic_ms() + PATIENCE_MS;
    action.key = blob_copy(key);
    action.resume.fn = is_answered ? never_called : NULL;
    answer.came = false;
    fixture.bodies->ops->request(fixture.bodies, &action);
    blob_unref(&action.key);
    blob_unref(&action.body);
    while (is_answered && !answer.came) {
        assert_true(monotonic_ms() < deadline_ms);
        if (!workers_wait(workers, monotonic_ms() + 200))
            packs_tick(fixture.bodies, fixture.wall_s);
    }
    return is_answered ? answer.status : 0;
}

int stage(unsigned number, unsigned flags, uint64_t *ret_ticket)
{
    struct blob *body = content_of(number);
    int status = request(
        (struct action){
            .body = body,
            .body_call = {.kind = BODY_STAGE, .flags = flags, .bytes = blob_slice(body)}},
        key_of(number));
    *ret_ticket = answer.ticket;
    return status;
}

int commit(enum body_change_kind kind, unsigned number, uint64_t ticket)
{
    struct body_change change = {kind, blob_copy(key_of(number)), NULL, ticket};
    int status = fixture.bodies->ops->write(fixture.bodies, NULL, 0, &change, 1);
    blob_unref(&change.key);
    return status;
}

void put(unsigned number, unsigned flags)
{
    uint64_t ticket;
    assert_int_equal(stage(number, flags, &ticket), 0);
    assert_int_equal(commit(BODY_ATTACH, number, ticket), 0);
}

void put_range(unsigned count, unsigned flags)
{
    for (unsigned i = 0; i < count; i++)
        put(i, flags);
}

int load(unsigned number)
{
    int status = request((struct action){.body_call.kind = BODY_LOAD}, key_of(number));
    struct blob *expected = content_of(number);
    assert_true(status < 0 || slice_equal(blob_slice(answer.bytes), blob_slice(expected)));
    blob_unref(&expected);
    return status;
}

int check(unsigned number, unsigned flags)
{
    return request((struct action){.body_call = {.kind = BODY_CHECK, .flags = flags}},
                   key_of(number));
}

int call(enum body_call_kind kind, const char *disk, uint64_t ticket)
{
    unsigned flags = kind == BODY_DRAIN ? BODY_SPARES_SNAPSHOTS : 0;
    return request((struct action){.body_call = {.kind = kind, .flags = flags, .ticket = ticket}},
                   slice_str(path_of(disk)));
}

int continue_drains(void)
{
    return request(
        (struct action){.body_call = {.kind = BODY_DRAIN, .flags = BODY_SPARES_SNAPSHOTS}},
        slice_str(""));
}

size_t count_listed(void)
{
    size_t count = 0;
    blob_unref(&answer.position);
    do {
        assert_int_equal(request((struct action){.limit = 3, .body_call.kind = BODY_LIST_MISSING},
                                 blob_slice(answer.position)),
                         0);
        count += answer.pair_count;
    } while (answer.more);
    return count;
}

/* ---- looking inside ---- */

struct body_report *report(void)
{
    static struct body_report now;
    memset(&now, 0, sizeof now);
    fixture.bodies->ops->report(fixture.bodies, &now);
    return &now;
}

const struct disk_report *disk_report(const char *name)
{
    const struct body_report *all = report();
    size_t i = all->disk_count;
    while (i > 0 && strcmp(all->disks[i - 1].path, path_of(name)) != 0)
        i--;
    assert_true(i > 0);
    return &all->disks[i - 1];
}

static struct packs *packs(void)
{
    return container_of(fixture.bodies, struct packs, bodies);
}

struct place place_of(unsigned number)
{
    struct place place;
    assert_int_equal(body_find(packs(), key_of(number), &place), 0);
    return place;
}

const char *pack_path(const struct place *place)
{
    static char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/packs/%08x", disk_by_number(packs(), place->disk)->path,
             (unsigned)place->pack);
    return path;
}

static off_t content_offset(const struct place *place)
{
    return (off_t)(place->offset + PACK_HEADER_FIXED + key_of(0).size);
}

bool is_on_disk(unsigned number, const struct place *place)
{
    struct blob *expected = content_of(number);
    uint8_t found[64];
    size_t last = expected->size - sizeof found;
    int fd = open(pack_path(place), O_RDONLY);
    bool any = false;
    for (size_t at = 0; at <= last && fd >= 0; at += last)
        any = any ||
              (pread(fd, found, sizeof found, content_offset(place) + (off_t)at) == sizeof found &&
               memcmp(found, expected->data + at, sizeof found) == 0);
    if (fd >= 0)
        close(fd);
    blob_unref(&expected);
    return any;
}

void damage(unsigned number)
{
    struct place place = place_of(number);
    int fd = open(pack_path(&place), O_WRONLY);
    assert_int_equal(pwrite(fd, "damaged!", 8, content_offset(&place) + 1000), 8);
    struct pack *pack = pack_find(disk_by_number(packs(), place.disk), place.pack);
    pack->stamp = pack_stamp_of(fd);
    pack_save(pack);
    close(fd);
}
