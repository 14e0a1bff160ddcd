defmodule MyApp.CounterTest do
  use ExUnit.Case

  test "the C server adds" do
    {:ok, before} = MyApp.Counter.get()
    assert MyApp.Counter.add(2) == {:ok, before + 2}
  end

  test "the C server rejects a negative amount" do
    assert MyApp.Counter.add(-1) == {:error, :out_of_range}
  end
end
