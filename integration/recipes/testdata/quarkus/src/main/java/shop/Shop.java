package shop;

import jakarta.ws.rs.GET;
import jakarta.ws.rs.Path;
import jakarta.ws.rs.PathParam;

/** Splits a bill, and fails for 0 people. */
@Path("/split/{people}")
public class Shop {
  @GET
  public String split(@PathParam("people") int people) {
    return Integer.toString(60 / people);
  }
}
