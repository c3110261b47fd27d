# The S3 endpoint, for toystored and the mount.
expat = dependency('expat')
# Decoders and rules that need neither a node nor a connection; the tests link these alone.
s3_text_sources = files(
  'auth/signature_parser.c',
  'auth/signature.c',
  'checksum.c',
  'errors.c',
  'request_headers.c',
  'md5.c',
  'name_validation.c',
  'body_decoder.c',
  'access_rights.c',
  'route.c',
  'unsupported_parameters.c',
  'xml_read.c',
  'xml_schema.c',
  'xml_write.c',
  )
s3_sources = files(
  'request_checks.c',
  'auth/request_authentication.c',
  'auth/access_key_cache.c',
  'request_body.c',
  'request_state.c',
  'health.c',
  'md5_queue.c',
  'metrics.c',
  'graceful_shutdown.c',
  'open_upload_cache.c',
  'reply.c',
  'server.c',
  'streamed_response.c',
  )
subdir('bucket')
subdir('lifecycle')
subdir('object')
subdir('versions')

# The format of the access keys, which the command line shares.
s3_keys_lib = static_library('toystore_s3_keys', files('auth/access_keys.c', 'auth/key_permissions.c'),
  include_directories: include, link_with: [rules_lib, base_lib])
s3_text_lib = static_library('toystore_s3_text', s3_text_sources, include_directories: include,
  c_args: meson.get_compiler('c').has_function('crc64_rocksoft_refl', dependencies: isal)
    ? ['-DHAVE_CRC64_ROCKSOFT'] : [],
  link_with: [s3_keys_lib, http_text_lib], dependencies: [expat, isal, jansson, openssl, threads])
s3_lib = static_library('toystore_s3', s3_sources, include_directories: include,
  link_with: [s3_text_lib, http_lib], dependencies: [jansson, microhttpd, gnutls, openssl])
http_libs = [s3_lib] + http_libs
