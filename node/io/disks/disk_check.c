/* disk_check: see disk_check.h. */
#include "io/disks/disk_check.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "base/hash.h"
#include "io/disks/write_health.h"

#define LABEL_FILE "DISK"
#define NEW_FILE   "NEW"
#define DRAFT_FILE ".toystore-draft"

enum { LOCK_TRIES = 20, LOCK_PAUSE_MS = 50 };

static void make_directories(char *path)
{
    for (char *at = strchr(path + 1, '/'); at != NULL; at = strchr(at + 1, '/')) {
        *at = '\0';
        mkdir(path, 0755);
        *at = '/';
    }
    mkdir(path, 0700); /* an error shows when it is opened */
}

/* Takes an exclusive flock() on the directory, in up to `tries` attempts, because a process that
 * was just killed may hold the lock a little longer. Returns false if the lock stays taken. */
static bool lock(int dir, int tries)
{
    while (flock(dir, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK) {
        if (--tries == 0)
            return false;
        nanosleep(&(struct timespec){.tv_nsec = LOCK_PAUSE_MS * 1000000L}, NULL);
    }
    return true;
}

static int read_label(struct disk_check *check, int dir)
{
    uint8_t text[DISK_LABEL_MAX];
    int fd = openat(dir, check->is_data ? "CLUSTER" : LABEL_FILE, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return check->is_data ? 0 : -errno;
    ssize_t got = check->is_data ? 0 : read(fd, text, sizeof text);
    int status = got < 0 ? -errno : 0;
    check->can_read_cached = pack_can_read_cached(fd);
    close(fd);
    if (status < 0 || check->is_data)
        return status;
    return disk_label_decode(slice_of(text, (size_t)got), &check->found);
}

static void read_serial(struct disk_check *check)
{
    uint8_t bytes[DISK_SERIAL_SIZE];
    check->has_packs = faccessat(check->fd, PACKS, F_OK, 0) == 0 || errno != ENOENT;
    int fd = openat(check->fd, SERIAL_FILE, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    ssize_t got = read(fd, bytes, sizeof bytes);
    close(fd);
    if (got > 0)
        check->serial = disk_serial_decode(slice_of(bytes, (size_t)got), check->label.owner,
                                           check->is_data ? DATA_DISK : check->found.number);
}

static int write_draft(int dir, const char *text)
{
    int fd = openat(dir, DRAFT_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;
    errno = ENOSPC; /* of a short write */
    int status =
        write(fd, text, strlen(text)) != (ssize_t)strlen(text) || fsync(fd) < 0 ? -errno : 0;
    close(fd);
    return status;
}

/* Tests whether the directory is writable, by writing, fsyncing and deleting a small file. Returns
 * 0 or a negative errno. A full disk is not a failing one, so it passes. A disk that is failing,
 * or may have been before this start, also gets a larger trial write. */
static int test_write(struct disk_check *check, int dir)
{
    int status = write_draft(dir, "probe\n");
    int fd = status == 0 ? openat(dir, DRAFT_FILE, O_WRONLY | O_CLOEXEC) : -1;
    if (fd >= 0) {
        check->cannot_punch = !pack_can_punch(fd);
        close(fd);
    }
    unlinkat(dir, DRAFT_FILE, 0);
    bool has_passed = status == 0 || error_is_lack_of_space(status);
    check->has_tried = check->is_failing || (has_passed && check->purpose == CHECK_START);
    bool is_among_packs = check->is_failing && faccessat(dir, PACKS, F_OK, 0) == 0;
    if (check->has_tried && has_passed)
        status = write_trial(dir, is_among_packs ? PACKS : ".");
    check->trial_status = status;
    return error_is_lack_of_space(status) ? 0 : status;
}

static bool is_btrfs(int dir)
{
    struct statfs kind;
    return fstatfs(dir, &kind) == 0 && (uint32_t)kind.f_type == BTRFS_SUPER_MAGIC;
}

/* Identifies the file system whose space the directory uses. Each Btrfs subvolume has a device
 * number of its own, so there the file system's UUID is taken. */
static uint64_t identify_file_system(int dir, const struct stat *directory)
{
    struct btrfs_ioctl_fs_info_args btrfs = {0};
    /* The ioctl() of musl takes an int, which this request overflows. */
    if (is_btrfs(dir) && syscall(SYS_ioctl, dir, BTRFS_IOC_FS_INFO, &btrfs) == 0)
        return hash64(slice_of(btrfs.fsid, sizeof btrfs.fsid));
    return directory->st_dev;
}

static int write_label(const struct disk_check *check, int dir)
{
    char text[DISK_LABEL_MAX];
    disk_label_encode(text, &check->label);
    int status = write_draft(dir, text);
    if (status == 0 && (renameat(dir, DRAFT_FILE, dir, LABEL_FILE) < 0 || fsync(dir) < 0))
        status = -errno;
    unlinkat(dir, DRAFT_FILE, 0);
    return status;
}

/* Checks that the directory is empty, apart from dot files, lost+found, NEW and SERIAL. Returns 0,
 * -ENOTEMPTY, or the error from listing it. */
static int check_empty(int dir)
{
    int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *files = fd < 0 ? NULL : fdopendir(fd);
    if (files == NULL) {
        int status = -errno;
        if (fd >= 0)
            close(fd);
        return status;
    }
    struct dirent *item;
    while (errno = 0, (item = readdir(files)) != NULL)
        if (item->d_name[0] != '.' && strcmp(item->d_name, "lost+found") != 0 &&
            strcmp(item->d_name, NEW_FILE) != 0 && strcmp(item->d_name, SERIAL_FILE) != 0)
            break;
    int status = item != NULL ? -ENOTEMPTY : -errno;
    closedir(files);
    return status;
}

static enum check_result fail(struct disk_check *check, enum check_result result, int error)
{
    check->error = error;
    return result;
}

static enum check_result check_unlabelled(struct disk_check *check, int dir)
{
    if (!check->is_fresh && !check->renewed)
        return CHECKED_UNMOUNTED;
    int status = check_empty(dir);
    if (status < 0)
        return fail(check, status == -ENOTEMPTY ? CHECKED_OCCUPIED : CHECKED_UNREADABLE, status);
    if (check->purpose == CHECK_START)
        return faccessat(dir, ".", W_OK, 0) == 0 ? CHECKED_NEW
                                                 : fail(check, CHECKED_UNWRITABLE, -errno);
    if (!lock(dir, 1) || faccessat(dir, LABEL_FILE, F_OK, 0) == 0)
        return CHECKED_LOCKED;
    status = write_label(check, dir);
    if (status < 0)
        return fail(check, CHECKED_UNWRITABLE, status);
    status = read_label(check, dir);
    return status < 0 ? fail(check, CHECKED_UNREADABLE, status) : CHECKED_OURS;
}

static enum check_result check_directory(struct disk_check *check, int dir)
{
    struct stat directory;
    bool in_use = check->purpose == CHECK_ONLINE || check->purpose == CHECK_SUSPECT;
    check->renewed = !in_use && !check->is_data && faccessat(dir, NEW_FILE, F_OK, 0) == 0;
    if (check->purpose == CHECK_RENEW && !check->renewed)
        return CHECKED_UNMOUNTED;
    int status = fstat(dir, &directory) < 0 ? -errno : disk_measure(dir, &check->space);
    if (status != 0)
        return fail(check, CHECKED_UNREADABLE, status);
    check->device = identify_file_system(dir, &directory);
    check->inode = directory.st_ino;
    check->frees_whole_extents = is_btrfs(dir);
    status = read_label(check, dir);
    if (status == -ENOENT)
        return in_use ? CHECKED_UNMOUNTED : check_unlabelled(check, dir);
    if (status == -EBADMSG || status == -EPROTO)
        return status == -EPROTO ? CHECKED_TOO_NEW : CHECKED_CORRUPT;
    if (status < 0)
        return fail(check, CHECKED_UNREADABLE, status);
    if (!check->is_data && check->found.owner != check->label.owner)
        return CHECKED_FOREIGN;
    if (!check->is_data && !in_use && !lock(dir, check->purpose == CHECK_START ? LOCK_TRIES : 1))
        return CHECKED_LOCKED;
    if (check->purpose != CHECK_ONLINE && !(check->is_data && check->purpose == CHECK_START))
        status = test_write(check, dir);
    return status < 0 ? fail(check, CHECKED_UNWRITABLE, status) : CHECKED_OURS;
}

void disk_check(struct disk_check *check)
{
    check->fd = -1;
    if (check->is_fresh && check->mounts.is_unmounted != NULL &&
        check->mounts.is_unmounted(check->path))
        check->is_fresh = false;
    if (check->purpose == CHECK_START && check->is_fresh)
        make_directories(check->path);
    int dir = open(check->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0) {
        check->error = -errno;
        check->result =
            errno == ENOENT && !check->is_fresh ? CHECKED_UNMOUNTED : CHECKED_UNREADABLE;
        return;
    }
    check->result = check_directory(check, dir);
    if (check->result == CHECKED_NEW && check->mounts.note != NULL)
        check->mounts.note(check->path);
    if (check->result == CHECKED_OURS && check->renewed && unlinkat(dir, NEW_FILE, 0) == 0)
        fsync(dir);
    if (check->result == CHECKED_OURS && check->purpose < CHECK_ONLINE) {
        check->fd = dir;
        read_serial(check);
    } else {
        close(dir);
    }
}
