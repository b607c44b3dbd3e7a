package rockpool.failover;

import alluxio.grpc.GrpcChannelKey;
import alluxio.grpc.GrpcChannelPool;
import io.grpc.ManagedChannel;
import java.lang.reflect.Field;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The channels of Alluxio's client. Its pool does not offer them, so this class reads two private fields of 2.9.4. */
final class PooledChannels {
  private PooledChannels() {}

  /** Takes no lock, since the pool holds its own while it waits for a silent host. */
  static Map<InetSocketAddress, List<ManagedChannel>> byServer() throws ReflectiveOperationException {
    Map<InetSocketAddress, List<ManagedChannel>> found = new HashMap<>();
    for (Map.Entry<?, ?> entry : ((Map<?, ?>) field(GrpcChannelPool.INSTANCE, "mChannels")).entrySet()) {
      SocketAddress address = ((GrpcChannelKey) entry.getKey()).getServerAddress().getSocketAddress();
      if (address instanceof InetSocketAddress) {
        found.computeIfAbsent((InetSocketAddress) address, any -> new ArrayList<>())
            .add((ManagedChannel) field(entry.getValue(), "mObject"));
      }
    }
    return found;
  }

  private static Object field(Object owner, String name) throws ReflectiveOperationException {
    Field field = owner.getClass().getDeclaredField(name);
    field.setAccessible(true);
    return field.get(owner);
  }
}
