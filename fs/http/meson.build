# HTTP, for toystored and the mount: files by the pure half of the file layer, on the node's loop.
microhttpd = dependency('libmicrohttpd', version: '>= 0.9.75')
gnutls = dependency('gnutls') # which it speaks HTTPS with
pages = []
foreach name : ['files', 'status', 'versions']
  pages += custom_target(name + '_page', input: ['embed.py', 'pages' / name + '.html'],
    output: name + '_page.c', depfile: name + '_page.d',
    command: [import('python').find_installation(), '@INPUT0@', '@INPUT1@', '@OUTPUT@', '@DEPFILE@'])
endforeach
# What clients send, decoded: by itself, for the tests.
http_text_lib = static_library('toystore_http_text', files('content_type.c', 'escape.c', 'fields.c', 'headers.c',
  'multipart.c'),
  include_directories: include, link_with: base_lib)
http_lib = static_library('toystore_http', files(
  'admission.c',
  'archive.c',
  'cluster.c',
  'conditions.c',
  'connection.c',
  'control.c',
  'credentials.c',
  'download.c',
  'files.c',
  'form.c',
  'html.c',
  'http.c',
  'listener.c',
  'listing.c',
  'metrics.c',
  'metrics_cluster.c',
  'quorum_probe.c',
  'renewal.c',
  'snapshot_view.c',
  'upload.c',
  'versions.c',
  'vfs_pool.c',
  ), pages, include_directories: include,
  link_with: http_text_lib, dependencies: [jansson, microhttpd, gnutls, openssl])
http_libs = [http_lib, verdict_lib, fs_lib]
http_deps = [jansson, microhttpd, gnutls]
