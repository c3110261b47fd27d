# System tests of the S3 interface.
