/* large_members FILE: writes an archive with members of more than 8 GiB of data, which is too much
 * for the octal size in a header. Their data is a hole of FILE, and ends with the byte "x".
 *
 *   sparse   9 GiB of data after a hole of 1 GiB
 *   plain    9 GiB
 *   last     1 byte */
#include "vfs/tar_pax_header.h"

#include <stdio.h>

#define GIB (INT64_C(1) << 30)

static bool write_member(FILE *file, const char *path, off_t hole_size, off_t data_size)
{
    struct pax_piece piece = {(uint64_t)hole_size, (uint64_t)data_size};
    struct pax_entry entry = {.path = path,
                              .attr = {.st_mode = S_IFREG | 0600, .st_size = hole_size + data_size},
                              .pieces = hole_size > 0 ? &piece : NULL,
                              .piece_count = hole_size > 0};
    struct buf header = {0};
    pax_begin(&header, &entry);
    bool is_written = fwrite(buf_slice(&header).data, header.size, 1, file) == 1 &&
                      fseeko(file, data_size - 1, SEEK_CUR) == 0 && fputc('x', file) != EOF &&
                      fseeko(file, (PAX_BLOCK - data_size % PAX_BLOCK) % PAX_BLOCK, SEEK_CUR) == 0;
    buf_free(&header);
    return is_written;
}

int main(int argc, char **argv)
{
    static const char end_marker[2 * PAX_BLOCK];
    FILE *file = argc == 2 ? fopen(argv[1], "we") : NULL;
    if (file == NULL)
        return 2;
    bool is_written = write_member(file, "sparse", GIB, 9 * GIB) &&
                      write_member(file, "plain", 0, 9 * GIB) && write_member(file, "last", 0, 1) &&
                      fwrite(end_marker, sizeof end_marker, 1, file) == 1;
    return fclose(file) == 0 && is_written ? 0 : 1;
}
