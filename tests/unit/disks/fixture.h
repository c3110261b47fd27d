/* fixture: a body store on real files, with the test in the place of the core and the ledger. Body
 * number N has the key of a chunk and random content, both derived from N. */
#ifndef TOYSTORE_TESTS_DISKS_FIXTURE_H
#define TOYSTORE_TESTS_DISKS_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "io/disks/packs.h"

enum { BODY_SIZE = 40000, PATIENCE_MS = 60000 };

struct fixture {
    struct toystore_store *store;
    struct bodies *bodies;
    uint32_t probe_interval_ms;
    uint64_t node_id, reserve;
    int64_t wall_s;
    bool repaired, is_witness;
    enum index_standing standing; /* for start() */
    char error[800];
};
extern struct fixture fixture;

int set_up(void **state);
int tear_down(void **state);
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* `disks` has one letter for each --disk, whose directory has that name. */
int open_packs(const char *disks); /* stops it again if it fails */
void start(const char *disks);     /* open_packs(), and waits until the disks take bodies */
void start_plain(void);
void stop(void);
void crash(void); /* stop() without fsyncs */

void settle(void);     /* until no job is left */
void sync_store(void); /* makes all commits durable, and settles */
void tick(void);       /* a tick, then sync_store() */
/* Runs a shell command in the test's directory, and returns whether it succeeded. */
__attribute__((format(printf, 1, 2))) bool shell(const char *format, ...);
void fault(const char *words); /* see tests/system/lib/faults.c; "" ends it */

struct slice key_of(unsigned number);
int stage(unsigned number, unsigned flags, uint64_t *ret_ticket);
int commit(enum body_change_kind kind, unsigned number, uint64_t ticket);
void put(unsigned number, unsigned flags);
void put_range(unsigned count, unsigned flags); /* 0 to count - 1 */
int load(unsigned number);                      /* also compares the content */
int check(unsigned number, unsigned flags);
int call(enum body_call_kind kind, const char *disk, uint64_t ticket);
int continue_drains(void); /* one step; tick() takes all that are possible */
size_t count_listed(void); /* by BODY_LIST_MISSING, in small pages */

struct body_report *report(void);
const struct disk_report *disk_report(const char *name); /* the last one at that path */
struct place place_of(unsigned number);
const char *pack_path(const struct place *place);
bool is_on_disk(unsigned number, const struct place *place); /* its content is there */
void damage(unsigned number); /* like bit rot, it leaves the pack's stamp valid */

#endif
