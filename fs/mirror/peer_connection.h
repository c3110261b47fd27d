/* The connection to the other side of a mirror: messages (sender_receiver_messages.h) over two file
 * descriptors.
 *
 * While it waits, the link also serves the connection to the node. It sends a PING every few
 * seconds as long as that node answers, and treats two minutes of silence as a broken link. */
#ifndef TOYSTORE_FS_MIRROR_PEER_CONNECTION_H
#define TOYSTORE_FS_MIRROR_PEER_CONNECTION_H

#include "mirror/format/sender_receiver_messages.h"
#include "mirror/run_context.h"
#include "tree/scratch_file_buffer.h"

struct link;

/* Starts the receiver with `command`, and exchanges greetings. The link sends at most `rate` bytes
 * per second (0: no limit). */
struct link *link_open_as_sender(const struct run *run, char **command, uint64_t rate);
/* Exchanges greetings with the sender on standard input and output. */
struct link *link_open_as_receiver(const struct run *run);
/* Sends what is queued, closes the link, waits for the command, and frees the link. */
void link_close(struct link *link);

/* Queues a message for the other side, and blocks while the send queue is full. */
void link_send(struct link *link, struct message message);
/* Like link_send(), for a type that is message_is_long(). Frees `bytes`. */
void link_send_long(struct link *link, enum message_type type, struct scratch_buf *bytes);
/* Sends what is queued, and waits for the next message, which is valid until the next call. Returns
 * false if the link is broken; the caller then calls link_stop(). */
bool link_try_receive(struct link *link, struct message *ret);
/* Like link_try_receive(), but stops the run if the link is broken. */
struct message link_receive(struct link *link);
/* Like link_receive(), but also stops the run unless the message has this `type`. */
struct message link_expect(struct link *link, enum message_type type);
/* Returns the payload of the last received message, whose type must be message_is_long(). The
 * caller frees it. */
struct scratch_buf link_take_bytes(struct link *link);

/* While `on`, SIGHUP, SIGINT and SIGTERM break the connection to the peer instead of ending the
 * process, so that the receiver can keep or free the data that it has stored. A second signal ends
 * the process. */
void link_catch_signals(bool on);

/* Prints why the link is broken, and exits the process. */
[[noreturn]] void link_stop(struct link *link);
/* Prints that the other side has violated the stream protocol, and exits the process. */
[[noreturn]] void link_stop_malformed(const struct link *link);

#endif
