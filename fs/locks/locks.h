/* locks: locks that hold in all mounts of the cluster.
 *
 * Each locked file has a record, .toystore/locks/FILEID, which is changed by exclusive, conditional
 * puts alone and says which mount has locked what. A mount that finds no other one there takes the
 * file *whole*: from then on it grants and releases by itself, without a question. Another one that
 * wants a lock adds itself to the record. The first one hears of that at once, since it has a lease
 * on the record, and writes down what is locked really; from then on each lock is a put. Whoever
 * lets go gives what is free then to those who wait, in the same put. A mount that has
 * met another one in the record gives the file back as soon as nothing is locked, the next few
 * times.
 *
 * Where processes share the memory of a file, which two mounts cannot, a mount keeps it as long as
 * anything is locked there, and says so in the record: others are refused, whether they wait or
 * not.
 *
 * Entries of a mount whose session has ended are anybody's to drop: nothing that it still had on
 * its way is taken any more, anywhere. */
#ifndef TOYSTORE_FS_LOCKS_LOCKS_H
#define TOYSTORE_FS_LOCKS_LOCKS_H

#include "inodes/inode.h"

struct locks {
    struct list files;  /* that are locked, or were lately */
    struct map peers;   /* mounts that have locked something, by session (ended.c) */
    struct inode *turn; /* stands for the turn of moving directories (rename/turn.c) */
    uint64_t turns;
};

/* The node has another session: is what is locked there still held? content->locked_by says so, or
 * content->lock_lost. */
void locks_check(struct inode *inode);
/* What was read or written there: a lock file of LMDB is known by its first bytes. */
void locks_see(struct inode *inode, uint64_t offset, struct slice bytes);
/* Has that owner locked anything of the file, or was anything locked through that handle? */
bool locks_held(const struct inode *inode, uint64_t owner, uint64_t handle);
/* What the owner has of the file is about to be released, or shared. May the kernel keep what its
 * process has changed through mappings? Yes, while this mount has the file whole, and is going to
 * keep it: it is written back before another mount gets a lock. */
bool locks_owe(struct inode *inode, const struct fs_lock *lock);
/* The mount ends: all is released, until fs->locks->files is empty. */
void locks_end(struct fs *fs);
void locks_free(struct fs *fs);

/* ---- locks/sight.c: who takes a lock sees all that was written before, who releases one has
 * published ---- */
uint32_t sight_process(const struct fs *fs, uint32_t thread); /* that it is of; 0: unknown */
/* Publishes the file, and what else the process has changed, through mappings too, unless it may
 * owe that; never fails. */
void sight_publish(struct inode *inode, const struct fs_lock *lock,
                   void (*done)(void *arg, int error), void *arg);
/* The same, of what these processes owe. */
void sight_publish_owed(struct inode *inode, const uint32_t *processes, size_t count,
                        void (*done)(void *arg, int error), void *arg);
/* Loads the newest version of the locked file, unless it is `current`, and of the other files that
 * the process (0: unknown) may have open. */
void sight_renew(struct inode *inode, bool current, uint32_t pid,
                 void (*done)(void *arg, int error), void *arg);

/* ---- locks/ended.c ---- */
enum session_state { SESSION_UNKNOWN, SESSION_LIVES, SESSION_ENDED };
/* Has that mount ended? UNKNOWN: it is being asked for, and `locks_heard` is called. */
enum session_state session_state(struct fs *fs, const uint8_t session[12]);
/* `done` once that is known, maybe from inside. ended_ns: when it was heard; 0: it lives, or nobody
 * can say. */
void session_ask(struct fs *fs, const uint8_t session[12],
                 void (*done)(void *arg, uint64_t ended_ns), void *arg);
void sessions_free(struct fs *fs);
void locks_heard(struct fs *fs);

#endif
