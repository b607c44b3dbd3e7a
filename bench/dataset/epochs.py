"""Epochs of a PyTorch DataLoader with eight processes: every file once, shuffled.

  epochs.py FOLDER
  epochs.py ENDPOINT ACCESS_KEY SECRET_KEY [BUCKET]

Answers each line "WORK PATH COUNT" with the sum of the files' checksums. The work "list" lists the
dataset first; "read" uses the last listing. "save" stores a checkpoint of COUNT bytes, deletes the one
before, and answers COUNT.
"""
import functools
import http.client
import io
import os
import sys
import urllib.parse
import zlib

import botocore.session
import torch
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from torch.utils.data import DataLoader, Dataset

REGION = "us-east-1"


class Folder:
    def __init__(self, root):
        self.root = root

    def list(self, path):
        return [f"{at}/{name}" for at, _, names in os.walk(self.root + path) for name in names]

    def read(self, name):
        with open(name, "rb") as file:
            return file.read()

    def save(self, path, state):
        os.makedirs(os.path.dirname(self.root + path), exist_ok=True)
        with open(self.root + path, "wb") as file:
            torch.save(state, file)
            file.flush()
            os.fsync(file.fileno())

    def remove(self, path):
        os.remove(self.root + path)


class Bucket:
    """Reads by signed GETs, since boto3's own CPU time would hide that of the servers."""

    def __init__(self, endpoint, key, secret, bucket=""):
        self.endpoint, self.bucket = endpoint, bucket
        self.signer = S3SigV4Auth(Credentials(key, secret), "s3", REGION)
        self.client = botocore.session.get_session().create_client(
            "s3", REGION, endpoint_url=endpoint, aws_access_key_id=key, aws_secret_access_key=secret
        )

    def list(self, path):
        bucket, prefix = f"{self.bucket}{path}/".lstrip("/").split("/", 1)
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
        return [f"/{bucket}/{one['Key']}" for one in pages.search("Contents") if one["Size"] > 0]

    @functools.cached_property
    def connection(self):
        return http.client.HTTPConnection(urllib.parse.urlparse(self.endpoint).netloc)

    def object(self, path):
        return dict(zip(("Bucket", "Key"), f"{self.bucket}{path}".lstrip("/").split("/", 1)))

    def save(self, path, state):
        content = io.BytesIO()
        torch.save(state, content)
        self.client.put_object(**self.object(path), Body=content.getvalue())

    def remove(self, path):
        self.client.delete_object(**self.object(path))

    def read(self, name):
        request = AWSRequest("GET", self.endpoint + name)
        self.signer.add_auth(request)
        self.connection.request("GET", name, headers=dict(request.headers))
        return self.connection.getresponse().read()


class Checksums(Dataset):
    def __init__(self, source, path):
        self.source, self.names = source, source.list(path)

    def __len__(self):
        return len(self.names)

    def __getitem__(self, index):
        return zlib.crc32(self.source.read(self.names[index]))


source = Folder(*sys.argv[1:]) if len(sys.argv) == 2 else Bucket(*sys.argv[1:])
checkpoint = None
for line in sys.stdin:
    work, path, count = line.split()
    if work == "save":
        source.save(path, torch.rand(int(count) // 4))
        if checkpoint is not None:
            source.remove(checkpoint)
        checkpoint = path
        print(count, flush=True)
        continue
    if work == "list":
        dataset = Checksums(source, path)
    loader = DataLoader(dataset, 64, shuffle=True, num_workers=8, multiprocessing_context="fork")
    print(sum(int(batch.sum()) for batch in loader), flush=True)
