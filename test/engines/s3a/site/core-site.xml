<?xml version="1.0" encoding="UTF-8"?>
<!-- As on EMR, the site names a vendor's driver for s3://. This file also hides the one in Hadoop's test jars. -->
<configuration>
  <property><name>fs.s3.impl</name><value>VendorFileSystem</value></property>
</configuration>
