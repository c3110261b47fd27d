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
http_text_lib = static_library('toystore_http_text', files('content_type.c', 'percent_encoding.c', 'form_fields.c', 'headers.c',
  'multipart.c'),
  include_directories: include, link_with: base_lib)
http_lib = static_library('toystore_http', files(
  'access_control.c',
  'tar_download.c',
  'cluster_health.c',
  'preconditions.c',
  'connection.c',
  'status_routes.c',
  'tls_certificate.c',
  'download.c',
  'file_requests.c',
  'form_upload.c',
  'html.c',
  'http.c',
  'listener.c',
  'listing.c',
  'metrics.c',
  'metrics_cluster.c',
  'quorum_probe.c',
  'credential_reload.c',
  'snapshot_view.c',
  'upload.c',
  'file_versions.c',
  'vfs_pool.c',
  ), pages, include_directories: include,
  link_with: http_text_lib, dependencies: [jansson, microhttpd, gnutls, openssl])
http_libs = [http_lib, verdict_lib, fs_lib]
http_deps = [jansson, microhttpd, gnutls]
