/* tcp_window: reports whether the peer of a TCP connection is accepting data. */
#ifndef TOYSTORE_IO_NET_TCP_WINDOW_H
#define TOYSTORE_IO_NET_TCP_WINDOW_H

enum tcp_window {
    WINDOW_IDLE,  /* the peer has acknowledged all data */
    WINDOW_OPEN,  /* data is in flight */
    WINDOW_CLOSED /* zero window: the peer's kernel answers, but its program does not read */
};

enum tcp_window tcp_window_state(int fd);

#endif
