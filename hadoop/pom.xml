<?xml version="1.0" encoding="UTF-8"?>
<!-- `mvn -f hadoop/pom.xml package` makes hadoop/target/rockpool-hadoop.jar: alluxio-ft:// for Hadoop, beside Alluxio's client. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>rockpool</groupId>
  <artifactId>rockpool-hadoop</artifactId>
  <version>0.8.0</version>
  <packaging>jar</packaging>
  <properties>
    <!-- As Alluxio's own client: the jar runs in the engine's JVM, however old that is. -->
    <maven.compiler.release>8</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.alluxio</groupId>
      <artifactId>alluxio-core-client-hdfs</artifactId>
      <version>2.9.4</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.apache.hadoop</groupId>
      <artifactId>hadoop-client-api</artifactId>
      <version>3.3.6</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>
  <build>
    <finalName>rockpool-hadoop</finalName>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
        <configuration>
          <excludes><exclude>rockpool/build/**</exclude></excludes>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
