<?xml version="1.0" encoding="UTF-8"?>
<!-- S3A for the Hadoop of test/interop/java/pom.xml. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>rockpool</groupId>
  <artifactId>hadoop-tests</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.hadoop</groupId>
      <artifactId>hadoop-aws</artifactId>
      <version>3.3.6</version>
    </dependency>
  </dependencies>
</project>
