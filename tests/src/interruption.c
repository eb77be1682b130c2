// A preloaded library that sends the signal INTERRUPT_SIGNAL to its process before the storage operation with the
// number INTERRUPT_AT. It first creates the file INTERRUPT_MARKER.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

static atomic_long operations;

static void count_operation(void) {
    if (atomic_fetch_add(&operations, 1) == atol(getenv("INTERRUPT_AT"))) {
        close(creat(getenv("INTERRUPT_MARKER"), 0600));
        kill(getpid(), atoi(getenv("INTERRUPT_SIGNAL")));
    }
}

#define COUNTED(name, parameters, arguments)                            \
    int name parameters {                                               \
        count_operation();                                              \
        return ((int(*) parameters) dlsym(RTLD_NEXT, #name)) arguments; \
    }

COUNTED(fsync, (int file), (file))
COUNTED(fdatasync, (int file), (file))
COUNTED(rename, (const char *from, const char *to), (from, to))
COUNTED(unlink, (const char *path), (path))
COUNTED(unlinkat, (int directory, const char *path, int flags), (directory, path, flags))
