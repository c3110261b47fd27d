/* mmap_writeback: see mount/mmap_writeback.h.
 *
 * No FUSE notification writes dirty pages back without also dropping the file's other pages, which
 * is slow for a large mapped database. But close(2) writes them back and waits for our replies. So
 * we open and close each mapped file, on a thread of mount/fuse/invalidate.c. */
#include "mount/mmap_writeback.h"
#include "mount/calling_process.h"
#include "mount/procfs_access.h"

#include "base/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MAPS_BUFFER = 64 << 10 }; /* stdio would otherwise read 1 KiB at a time */

static _Atomic(uint64_t) opening_since_ns; /* 0: the thread is not opening a file of /proc */

bool mappings_is_stalled(void)
{
    uint64_t since_ns = opening_since_ns;
    return since_ns != 0 && clock_ns(CLOCK_MONOTONIC) - since_ns >= MAPPINGS_STALL_MS * 1000000ull;
}

/* Like proc_fopen_of(), but visible to mappings_is_stalled(). */
static FILE *open_of_process(uint32_t process, const char *name)
{
    opening_since_ns = clock_ns(CLOCK_MONOTONIC);
    FILE *file = proc_fopen_of(process, name);
    opening_since_ns = 0;
    return file;
}

/* A line of /proc/PID/maps. */
struct mapping {
    unsigned long first, end; /* start and end address of the mapping */
    char permissions[5];      /* "rw-s": shared; "rw-p": private */
    unsigned major, minor;    /* device number of the mapped file */
    unsigned long long inode;
    const char *path; /* points into the line; ends with a newline */
};

static bool parse(const char *line, struct mapping *ret)
{
    int path = 0;
    if (sscanf(line, "%lx-%lx %4s %*x %x:%x %llu %n", &ret->first, &ret->end, ret->permissions,
               &ret->major, &ret->minor, &ret->inode, &path) != 6)
        return false;
    ret->path = line + path;
    return true;
}

/* Opens the mapped file by its path, for a non-root mount, which may not open map_files. Returns -1
 * if that fails or the path now names another file. */
static int open_by_name(const struct mapping *mapping)
{
    struct stat found;
    char *path = base_string(slice_of(mapping->path, strcspn(mapping->path, "\n")));
    int file = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    free(path);
    if (file >= 0 && (fstat(file, &found) != 0 || found.st_ino != mapping->inode)) {
        close(file);
        return -1;
    }
    return file;
}

static bool write_back(uint32_t process, const struct mapping *mapping)
{
    char name[48];
    snprintf(name, sizeof name, "map_files/%lx-%lx", mapping->first, mapping->end);
    FILE *linked = open_of_process(process, name);
    if (linked != NULL)
        return fclose(linked) == 0;
    int file = open_by_name(mapping);
    return file >= 0 && close(file) == 0;
}

bool mappings_write_back(uint32_t process, unsigned device)
{
    char *line = NULL;
    size_t size = 0, lines = 0;
    bool all = true;
    unsigned long long last = 0; /* a file may be mapped in many pieces */
    if (process == 0 || device == 0)
        return false;
    proc_allow_waiting();
    FILE *maps = open_of_process(process, "maps");
    if (maps == NULL) /* the kernel writes back the mappings of a process that ends */
        return process_has_ended(process);
    setvbuf(maps, NULL, _IOFBF, MAPS_BUFFER);
    for (; getline(&line, &size, maps) > 0; lines++) {
        struct mapping mapping;
        if (!parse(line, &mapping) || mapping.permissions[3] != 's' || mapping.major != 0 ||
            mapping.minor != device || mapping.inode == last)
            continue;
        last = mapping.inode;
        all = write_back(process, &mapping) && all;
    }
    free(line);
    fclose(maps);
    /* The list is also empty when only the first thread has ended. */
    return lines > 0 ? all : process_thread_count(process) <= 1;
}
