package rockpool.failover;

import alluxio.grpc.GetServiceVersionPRequest;
import alluxio.grpc.ServiceType;
import alluxio.grpc.ServiceVersionClientServiceGrpc;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import java.net.NoRouteToHostException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Measures how long one server has been silent. It calls over a connection of its own, so that it never queues behind
 * file data. Any reply counts, also a refusal: the client notices those by itself.
 */
final class Heartbeat {
  private static final long INTERVAL_MS = 500;
  /** A new connection finds a restarted host sooner than TCP's retransmissions do. */
  private static final long RECONNECT_MS = 10_000;
  private static final GetServiceVersionPRequest REQUEST =
      GetServiceVersionPRequest.newBuilder().setServiceType(ServiceType.META_MASTER_CLIENT_SERVICE).build();

  private final Supplier<ManagedChannel> connect;
  private ManagedChannel channel;
  private Future<?> call;
  private long silentMs;

  Heartbeat(Supplier<ManagedChannel> connect) {
    this.connect = connect;
    channel = connect.get();
    send();
  }

  long silentMs() {
    return silentMs;
  }

  void advance(long elapsedMs) throws InterruptedException {
    silentMs += elapsedMs;
    if (call == null) {
      if (silentMs >= INTERVAL_MS) {
        send();
      }
    } else if (call.isDone()) {
      if (wasAnswered()) {
        silentMs = 0;
      } else {
        channel.shutdownNow();
        channel = connect.get();
      }
      call = null;
    }
  }

  void close() {
    channel.shutdownNow();
  }

  private void send() {
    channel.resetConnectBackoff();
    call = ServiceVersionClientServiceGrpc.newFutureStub(channel)
        .withDeadlineAfter(RECONNECT_MS, TimeUnit.MILLISECONDS)
        .getServiceVersion(REQUEST);
  }

  private boolean wasAnswered() throws InterruptedException {
    try {
      call.get();
      return true;
    } catch (ExecutionException failure) {
      Status status = Status.fromThrowable(failure);
      return status.getCode() != Status.Code.DEADLINE_EXCEEDED && !(status.getCause() instanceof NoRouteToHostException);
    }
  }
}
