/* remote: a node seen from outside, over one MessagePack-RPC connection as a client that said
 * Hello. Requests may be pipelined; remote_run moves bytes until somebody is satisfied. */
#ifndef TOYSTORE_FS_REMOTE_H
#define TOYSTORE_FS_REMOTE_H

#include "fs/core/store/store_interface.h"

#include "base/base.h"

struct remote;
struct guard;

/* From now on connections are made with this secret; NULL: none. Borrowed. */
void remote_guard(struct guard *guard);
/* Limits the total wait for the node. Without this, it has 35 s from its last progress. */
void remote_give_up_after(unsigned ms);
/* Extends that limit, if there is one, so that at least `ms` are left. */
void remote_allow_at_least(unsigned ms);
unsigned remote_left_ms(void); /* 0: over, or none was said */

/* `node` is HOST:RPCPORT. NULL: `error` says why. */
struct remote *remote_open(const char *node, char *error, size_t error_size);
/* Like remote_open(), but waits only `patience_ms` for each reply; 0 is the usual time. */
struct remote *remote_open_within(const char *node, unsigned patience_ms, char *error,
                                  size_t error_size);
/* The last node that could not be opened was there, and would not have this caller: another secret,
 * another version, or no node at all. */
bool remote_refused(void);
/* Replaces the connection, on which no request may be in flight, with a new one to the same node.
 * If that cannot be opened, nothing changes. */
void remote_reopen(struct remote *remote);
void remote_close(struct remote *remote);
/* From here on no request takes a sloppy answer, or goes sloppy. */
void remote_be_strict(struct remote *remote);

/* From here on an answer may take so long. */
void remote_be_patient(struct remote *remote, unsigned ms);
/* By default, operations in progress never complete once the connection is lost, so their memory
 * cannot be freed. After this call, a wait that loses the connection fails all requests until its
 * operation has completed, and still returns false. Every operation must then be waited for. */
void remote_unwind_when_lost(struct remote *remote);
/* Returns true if every wait so far has completed its operation in that way, or normally. */
bool remote_unwinds(const struct remote *remote);

/* From here on it shows what stood at this moment, in microseconds since the epoch, and takes no
 * changes; 0: the present again. */
void remote_be_at(struct remote *remote, uint64_t at_us);
uint64_t remote_at_us(const struct remote *remote);
bool remote_is_past(const struct remote *remote);

/* The store that it is, for the file layer. */
struct store_face remote_face(struct remote *remote);
/* Raises the protocol version of that interface to one that the node has reported as active. */
void remote_hear_protocol(struct remote *remote, unsigned version);

/* One request, waited for; `seen` is shown the result. False: the connection is lost and
 * remote_error says how; the outcome is not known. */
bool remote_call(struct remote *remote, const struct toystore_request *request,
                 toystore_done_fn *seen, void *arg);
/* A report as JSON text, malloc()ed. */
bool remote_report(struct remote *remote, const char *what, struct slice argument,
                   enum toystore_status *ret_status, char **ret_text);
/* Returns the report `what` as a struct T of reports.def, which the caller frees with
 * report_free(). Returns NULL if the node refuses, the report is malformed, or the connection is
 * lost. */
#define REMOTE_FETCH(T, remote, what, argument)                                                    \
    ((struct T *)remote_fetch(&T##_type, remote, what, argument))
struct report_type;
void *remote_fetch(const struct report_type *type, struct remote *remote, const char *what,
                   const char *argument);
/* Fills in each member's `in_ring` from the report "ring", if the node is too old to send it.
 * Returns false if it stays unknown. */
struct member_info_list;
bool remote_find_in_ring(struct remote *remote, struct member_info_list *members);
/* Appends the node's gossip about all members to *ret, and sends none. Returns false on failure. */
struct buf;
bool remote_gossip(struct remote *remote, const char *cluster_name, struct buf *ret);

enum round_step { ROUND_POLL, ROUND_BEGIN, ROUND_CONTINUE };
/* A round of repair at this node: begins it, or asks how far it is, as JSON. */
bool remote_round(struct remote *remote, enum round_step step, enum toystore_status *ret_status,
                  char **ret_text);
/* Starts to drain a disk of this node; *ret_text is the report "disks" or an error message. */
bool remote_drain(struct remote *remote, const char *path, enum toystore_status *ret_status,
                  char **ret_text);
/* Change: "leave", or "remove" of a member; *ret_message is malloc()ed. */
bool remote_change(struct remote *remote, const char *what, const char *member, bool force,
                   bool accept_loss, enum toystore_status *ret_status, char **ret_message);

/* Log: returns the node's answer, or STOPPING if the connection is lost. */
struct log_request;
enum toystore_status remote_log(struct remote *remote, const struct log_request *request);

/* Moves bytes and fires timers until *finished. False: the connection is lost. */
bool remote_run(struct remote *remote, const bool *finished);
void remote_set_flag(void *finished); /* a callback that ends such a wait */
/* A descriptor that is read while the connection is served. */
struct remote_source {
    int fd; /* negative: none for now; the callback may change it */
    void (*on_readable)(void *arg);
    void *arg;
};
/* Like remote_run(), but also calls source->on_readable when a read would not block. While it waits
 * for the source, and no request is in flight, there is no time limit. */
bool remote_run_with(struct remote *remote, const bool *finished,
                     const struct remote_source *source);
/* Like one round of remote_run(), for a caller that also waits for the two descriptors in `others`:
 * returns after any event or timer, or after `wait_ms`, and sets their `revents`. */
struct pollfd;
bool remote_poll(struct remote *remote, struct pollfd *others, int wait_ms);
const char *remote_error(const struct remote *remote);

#endif
