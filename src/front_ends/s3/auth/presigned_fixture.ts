/** URLs and forms for the bucket `box` that boto3 1.45.11 presigned, valid for an hour. */
export const KEY = { id: "ann", user: "ann", secret: "secret-of-ann-for-tests" };
export const SIGNED_MS = 1_798_707_020_000;

export const URLS = {
  get: "/box/a%20b/%C3%BC%2B~%281%29?response-content-disposition=attachment%3B%20filename%3D%22a%20b%22&AWSAccessKeyId=ann&Signature=SD7PpMqGyeZ0PMjYUCv5qTofN6U%3D&Expires=1798710620",
  belowBase:
    "/api/v1/s3/box/a?AWSAccessKeyId=ann&Signature=mV%2B69hvJe%2F8aVGEnQnZ5qBB0VU0%3D&Expires=1798710620",
  list: "/box?encoding-type=url&AWSAccessKeyId=ann&Signature=nsIx1GqQ8JU0bnlF77xySdC3uME%3D&Expires=1798710620",
  listV2:
    "/box?list-type=2&encoding-type=url&AWSAccessKeyId=ann&Signature=JE9MvdLgHLYktfyQ7Npd8oB%2Bj2A%3D&Expires=1798710621",
  create:
    "/box/a?uploads&AWSAccessKeyId=ann&Signature=CYTKd9Zvdw9pFJ9oxxmS%2FSrDtsk%3D&Expires=1798710621",
  put: "/box/a?AWSAccessKeyId=ann&Signature=Hdc3OFztO68HVKQ4VSPcYRiM9VM%3D&x-amz-acl=private&content-type=text%2Fplain&x-amz-meta-colour=red&Expires=1798710621",
  part: "/box/a?uploadId=u&partNumber=2&AWSAccessKeyId=ann&Signature=X0zKcaIBxIuDCvie07CEIBSYltg%3D&Expires=1798710621",
};

export const FORMS = {
  v2: {
    key: `up-\${filename}`,
    AWSAccessKeyId: "ann",
    policy:
      "eyJleHBpcmF0aW9uIjogIjIwMjYtMTItMzFUMDk6NTA6MjFaIiwgImNvbmRpdGlvbnMiOiBbeyJidWNrZXQiOiAiYm94In0sIFsic3RhcnRzLXdpdGgiLCAiJGtleSIsICJ1cC0iXV19",
    signature: "FWi21NxyAv8+274QVJhbIVAPy9c=",
  },
  v4: {
    key: `up-\${filename}`,
    "x-amz-algorithm": "AWS4-HMAC-SHA256",
    "x-amz-credential": "ann/20261231/us-east-1/s3/aws4_request",
    "x-amz-date": "20261231T085021Z",
    policy:
      "eyJleHBpcmF0aW9uIjogIjIwMjYtMTItMzFUMDk6NTA6MjFaIiwgImNvbmRpdGlvbnMiOiBbeyJidWNrZXQiOiAiYm94In0sIFsic3RhcnRzLXdpdGgiLCAiJGtleSIsICJ1cC0iXSwgeyJ4LWFtei1hbGdvcml0aG0iOiAiQVdTNC1ITUFDLVNIQTI1NiJ9LCB7IngtYW16LWNyZWRlbnRpYWwiOiAiYW5uLzIwMjYxMjMxL3VzLWVhc3QtMS9zMy9hd3M0X3JlcXVlc3QifSwgeyJ4LWFtei1kYXRlIjogIjIwMjYxMjMxVDA4NTAyMVoifV19",
    "x-amz-signature": "141c4dbe2ceb9eac4d8459ffeb310ecbc52f58ab499b6c35530d30a43845e85c",
  },
};
