/* store_interface: the backend interface, through which the file layer uses the store. A mount
 * implements it with the embedded node, the command line with a connection to a node, and a test
 * with a mock.
 *
 * Everything runs on one thread. `submit` has the contract of toystore_submit(): it returns 0 and
 * later calls `done` exactly once, or returns a negative errno and never calls `done`. It copies
 * the request before it returns. */
#ifndef TOYSTORE_FS_CORE_STORE_STORE_INTERFACE_H
#define TOYSTORE_FS_CORE_STORE_STORE_INTERFACE_H

#include <toystore/toystore.h>

struct announcer;
struct fs_memory;
struct leftovers;
struct open_census;
struct transfer_queues;

struct store_face {
    void *arg; /* first argument of every function in this struct */
    int (*submit)(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                  void *done_arg);
    /* Returns a new op id in this process's session, to name a file or chunk. */
    struct toystore_op (*op_new)(void *arg);
    /* Calls `fire` once after `ms`. Returns a nonzero timer id for `cancel`. */
    uint64_t (*after)(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg);
    void (*cancel)(void *arg, uint64_t timer);
    uint64_t (*now_ns)(void *arg); /* returns the monotonic time */
    int64_t (*wall_ns)(void *arg); /* returns the wall-clock time since the epoch */
    /* returns the protocol version that is active in the cluster */
    unsigned (*protocol)(void *arg);
    /* returns true if a majority of nodes is reachable (toystore_majority()); NULL: always true */
    bool (*majority)(void *arg);
    /* returns node_is_degraded(); NULL: the cluster never counts as degraded */
    bool (*degraded)(void *arg);
    bool checks_invariants; /* for tests: the file layer asserts content_invariant() */
    /* Returns the queues of chunk transfers that the process shares. If it is NULL or returns NULL,
     * each file system has its own. */
    struct transfer_queues *(*transfers)(void *arg);
    /* The memory budget of all file systems on this backend; NULL: each has its own. */
    struct fs_memory *memory;
    /* The unfinished cleanups of the process; NULL: a cleanup that fails is left to a repair. */
    struct leftovers *leftovers;
    /* Announces the process's open files to the cluster (protocol/open-files.md#announcing); only a
     * member has one. `census` reads those of other processes; without it, garbage is deleted
     * whatever they have open. */
    struct announcer *announcer;
    struct open_census *census;
};

#endif
