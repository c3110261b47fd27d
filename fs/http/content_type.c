/* The media type that a file name implies. */
#include "http/headers.h"

#include <strings.h>

const char *files_content_type(const char *path)
{
    static const char *const types[][2] = {{"html", "text/html; charset=utf-8"},
                                           {"htm", "text/html; charset=utf-8"},
                                           {"txt", "text/plain; charset=utf-8"},
                                           {"md", "text/plain; charset=utf-8"},
                                           {"log", "text/plain; charset=utf-8"},
                                           {"css", "text/css; charset=utf-8"},
                                           {"csv", "text/csv; charset=utf-8"},
                                           {"js", "text/javascript; charset=utf-8"},
                                           {"json", "application/json"},
                                           {"xml", "application/xml"},
                                           {"pdf", "application/pdf"},
                                           {"zip", "application/zip"},
                                           {"gz", "application/gzip"},
                                           {"png", "image/png"},
                                           {"jpg", "image/jpeg"},
                                           {"jpeg", "image/jpeg"},
                                           {"gif", "image/gif"},
                                           {"svg", "image/svg+xml"},
                                           {"webp", "image/webp"},
                                           {"ico", "image/x-icon"},
                                           {"mp3", "audio/mpeg"},
                                           {"ogg", "audio/ogg"},
                                           {"mp4", "video/mp4"},
                                           {"webm", "video/webm"}};
    const char *dot = strrchr(path, '.');
    for (size_t i = 0; dot && i < ARRAY_COUNT(types); i++)
        if (strcasecmp(dot + 1, types[i][0]) == 0)
            return types[i][1];
    return "application/octet-stream";
}
