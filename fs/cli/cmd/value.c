/* The commands put, get and rm. They work through vfs/vfs.h, and so act like `cat > KEY`,
 * `cat KEY` and `rm -d KEY` by root on a mount, except that a put creates missing directories, is
 * atomic, and is not refused by quotas. */
#include "base/stdout_errors.h"
#include "cli/cli.h"
#include "cli/stdin_reader.h"
#include "client/files/lookup.h"

#include <stdio.h>
#include <stdlib.h>

/* One command, and the result of its latest call. */
struct command {
    struct cli *cli;
    struct vfs *vfs;
    struct vfs_path path;
    bool answered;
    bool disconnected;
    bool may_have_changed;    /* the call that changes the key has begun */
    struct vfs_result result; /* of its pointers only `file` is valid */
    struct lookup outcome;    /* the message and exit status for it */
    char key[TOYSTORE_KEY_SIZE_MAX + 1];
};

static void command_on_result(void *arg, const struct vfs_result *result)
{
    struct command *command = arg;
    command->answered = true;
    command->result = *result;
    lookup_take_error(&command->outcome, result);
    if (result->bytes.size > 0)
        snprintf(command->key, sizeof command->key, "%s", (const char *)result->bytes.data);
}

/* Waits for the call that was just started. True if it succeeded. */
static bool command_wait(struct command *command)
{
    command->answered = false;
    command->disconnected = !remote_run(command->cli->client.remote, &command->answered);
    return !command->disconnected && command->result.error == 0;
}

static struct command command_begin(struct cli *cli, unsigned path_flags)
{
    return (struct command){.cli = cli,
                            .vfs = lookup_vfs_open(&cli->client),
                            .path = {.text = cli->argv[1], .flags = path_flags}};
}

static unsigned follow_flags(const struct cli *cli)
{
    return cli->no_follow ? VFS_FOLLOW_PARENTS : VFS_FOLLOW;
}

/* Reports a failure of the latest call, and returns the exit status. */
static int command_end(struct command *command, bool writes)
{
    struct cli *cli = command->cli;
    if (command->disconnected) /* calls are in progress, so the vfs cannot be freed */
        return command->may_have_changed ? client_finish_put(&cli->client, false)
                                         : client_finish(&cli->client, false);
    if (command->result.error < 0)
        lookup_fail(&cli->client, cli->argv[1], &command->outcome);
    else if (writes && command->result.sloppy)
        client_complain(cli->argv[1], "no quorum; other nodes keep the change until the key's "
                                      "replicas can be reached");
    lookup_vfs_close(&cli->client, command->vfs);
    bool reserved_name = writes && command->result.error == -EPERM;
    return reserved_name ? EXIT_USAGE : command->outcome.exit_status;
}

/* ---- put ---- */

/* Like command_wait(), but reads ahead meanwhile. */
static bool put_wait(struct command *command, struct input *input)
{
    command->answered = false;
    command->disconnected = !input_run(input, &command->answered);
    return !command->disconnected && command->result.error == 0;
}

/* Returns false if the input has failed or the connection is lost. */
static bool put_read(struct command *command, struct input *input, struct slice *ret_piece)
{
    if (input_next(input, ret_piece))
        return true;
    command->disconnected = remote_error(command->cli->client.remote)[0] != '\0';
    return false;
}

/* Stores `piece` and the rest of the input. Publishes the file only at the end of the input. */
static void put_stream(struct command *command, struct input *input, struct slice piece)
{
    vfs_create(command->vfs, command->path, VFS_OVERWRITE, NULL, command_on_result, command);
    if (!put_wait(command, input))
        return;
    struct vfs_file *file = command->result.file;
    for (uint64_t offset = 0; piece.size > 0;) {
        vfs_write(file, offset, piece, command_on_result, command);
        offset += piece.size;
        if (!put_wait(command, input) || !put_read(command, input, &piece)) {
            if (!command->disconnected)
                vfs_close(file);
            return;
        }
    }
    command->may_have_changed = true;
    vfs_commit(file, NULL, command_on_result, command);
    command_wait(command);
}

static void put_whole(struct command *command, struct slice value)
{
    command->may_have_changed = true;
    vfs_put(command->vfs, command->path, VFS_OVERWRITE, NULL, value, command_on_result, command);
    command_wait(command);
}

/* Stores standard input. Returns 0, or the error of a read. */
static int put_input(struct command *command)
{
    struct input input;
    struct slice piece;
    input_open(&input, command->cli->client.remote, VFS_PUT_MAX);
    if (put_read(command, &input, &piece)) {
        if (piece.size == VFS_PUT_MAX)
            put_stream(command, &input, piece);
        else
            put_whole(command, piece);
    }
    input_close(&input);
    return input.error;
}

int run_put(struct cli *cli)
{
    if (cli->argc == 3 && strlen(cli->argv[2]) > VFS_PUT_MAX) {
        client_complain(cli->argv[1], "the value is larger than 1 MiB; give it on standard input");
        return EXIT_USAGE;
    }
    struct command command = command_begin(cli, follow_flags(cli) | VFS_MAKE_PARENTS);
    int input_error = 0;
    if (cli->argc == 3)
        put_whole(&command, slice_str(cli->argv[2]));
    else
        input_error = put_input(&command);
    if (command.disconnected)
        client_complain(cli->argv[1], command.may_have_changed
                                          ? "the new value may have been stored, or may still be"
                                          : "nothing was stored; repeat the command");
    int status = command_end(&command, input_error == 0);
    return input_error < 0 ? client_complain_of_file("standard input", input_error) : status;
}

/* ---- get ---- */

static void get_on_versions(void *arg, const struct toystore_result *result)
{
    const struct cli *cli = arg;
    if (result->status == TOYSTORE_OK && result->version_count > 1)
        client_say("%s: %zu versions exist after a network partition; this is the first. A "
                   "mount shows all of them in .toystore/conflicts",
                   quote_name(cli->argv[1]), result->version_count);
}

/* False if the connection was lost. */
static bool get_warn(struct command *command)
{
    struct cli *cli = command->cli;
    struct toystore_request get = {.type = TOYSTORE_GET, .key = client_key(command->key)};
    if (command->result.sloppy)
        client_complain(cli->argv[1], "no quorum; this may not be the newest value");
    if (command->result.siblings)
        command->disconnected = !remote_call(cli->client.remote, &get, get_on_versions, cli);
    return !command->disconnected;
}

/* Stops at a failed read or write. output_end() reports the latter. */
static void get_copy(struct command *command, struct vfs_file *file, uint64_t size)
{
    enum { PIECE_SIZE = 512 * 1024 };
    size_t piece_size = (size_t)min_u64(size, PIECE_SIZE);
    uint8_t *piece = base_alloc(piece_size + 1);
    for (uint64_t offset = 0; offset < size; offset += command->result.size) {
        vfs_read(file, offset, piece, piece_size, command_on_result, command);
        if (!command_wait(command) || !output_write(slice_of(piece, command->result.size)))
            break;
    }
    free(piece);
}

static void get_on_link(void *arg, const struct vfs_result *result)
{
    struct command *command = arg;
    struct slice target = result->bytes;
    command_on_result(command, result);
    if (result->error == 0)
        output_write(target);
}

/* Prints the path that a symbolic link contains, without a newline. */
static void get_link(struct command *command)
{
    static const struct vfs_result replaced = {
        .error = -EAGAIN, .why = "the symbolic link was replaced while it was read; try again"};
    vfs_readlink(command->vfs, command->path, get_on_link, command);
    if (!command_wait(command)) {
        if (command->result.error == -EINVAL)
            command_on_result(command, &replaced);
        return;
    }
    struct vfs_result link = command->result;
    if (link.siblings) { /* the warning needs the key */
        vfs_resolve(command->vfs, command->path, command_on_result, command);
        if (!command_wait(command))
            return;
        command->result = link;
    }
    get_warn(command);
}

int run_get(struct cli *cli)
{
    struct command command = command_begin(cli, follow_flags(cli));
    vfs_open(command.vfs, command.path, command_on_result, &command);
    if (command_wait(&command)) {
        struct vfs_file *file = command.result.file;
        if (get_warn(&command))
            get_copy(&command, file, (uint64_t)command.result.attr.st_size);
        if (!command.disconnected)
            vfs_close(file);
    } else if (cli->no_follow && command.result.error == -ELOOP) {
        get_link(&command);
    }
    return command_end(&command, false);
}

/* ---- rm ---- */

int run_rm(struct cli *cli)
{
    if (cli->recursive)
        return run_rm_tree(cli);
    struct command command = command_begin(cli, VFS_FOLLOW_PARENTS);
    command.may_have_changed = true;
    vfs_remove(command.vfs, command.path, VFS_REMOVE, NULL, command_on_result, &command);
    command_wait(&command);
    int status = command_end(&command, true);
    if (!command.disconnected && command.result.error == -ENOTEMPTY)
        client_say("to remove a directory with everything in it, use rm -r");
    return status;
}
